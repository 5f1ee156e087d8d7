using System.IO.Pipelines;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Net.Http.Headers;

namespace EtcdNet.Http2.Protocol;

/// <summary>A request as its headers describe it.</summary>
internal sealed class Http2Request(RequestBody body) : IHeaderReceiver, IHttpRequestFeature, IRequestBodyPipeFeature, IHttpRequestBodyDetectionFeature
{
    /// <summary>Of all headers together, as HPACK counts them.</summary>
    public const int HeaderBytesMax = 256 << 10;

    private const int HeadersMax = 1000;

    private readonly HeaderFields _headers = new();
    private LastHeaderBlock _block;
    private string? _path;
    private string? _query;
    private Stream? _stream;
    private int _headerBytes;
    private int _headerCount;
    private bool _hasFields;
    private bool _isMalformed;

    public RequestBody Content => body;

    public bool IsTooLarge => _headerBytes > HeaderBytesMax || _headerCount > HeadersMax;

    /// <summary>Whether the headers are those of a request.</summary>
    public bool IsValid => !_isMalformed && Method.Length > 0 && RawTarget.Length > 0 && Scheme.Length > 0;

    public string Protocol { get; set => Change(ref field, value); } = HttpProtocol.Http2;

    public string Scheme { get; set => Change(ref field, value); } = "";

    public string Method { get; set => Change(ref field, value); } = "";

    public string PathBase { get; set => Change(ref field, value); } = "";

    public string Path
    {
        // Of another target (*, an address) there is no path.
        get => _path ??= RawTarget.StartsWith('/') ? PathString.FromUriComponent(RawTarget[..TargetEnd()]).Value! : "";
        set => Change(ref _path, value);
    }

    public string QueryString
    {
        get => _query ??= RawTarget[TargetEnd()..];
        set => Change(ref _query, value);
    }

    public string RawTarget { get; set => Change(ref field, value); } = "";

    public IHeaderDictionary Headers
    {
        get => _headers;
        set => throw new NotSupportedException();
    }

    public Stream Body
    {
        get => _stream ??= body.AsStream(leaveOpen: true);
        set => throw new NotSupportedException();
    }

    public PipeReader Reader => body;

    public bool CanHaveBody { get; private set; }

    /// <summary>Begins the next request.</summary>
    /// <param name="block">Its headers.</param>
    /// <param name="decoder">Of the connection, the same each time.</param>
    /// <param name="hasBody">Whether more of it follows.</param>
    /// <exception cref="Http2ConnectionException">The block is malformed.</exception>
    public void Begin(ReadOnlySpan<byte> block, HeaderDecoder decoder, bool hasBody)
    {
        body.Reset();
        CanHaveBody = hasBody;
        long tableVersion = decoder.TableVersion;
        if (!_headers.HasChanged && _block.Is(block, tableVersion))
            return;
        _headers.Reset();
        (Protocol, Scheme, Method, RawTarget, PathBase, _path, _query) = (HttpProtocol.Http2, "", "", "", "", null, null);
        (_headerBytes, _headerCount, _hasFields, _isMalformed, _block) = (0, 0, false, false, default);
        decoder.Decode(block, this);
        _block.Set(block, tableVersion);
        _headers.HasChanged = false;
    }

    void IHeaderReceiver.OnHeader(string name, string value)
    {
        _headerBytes += HeaderField.SizeOf(name, value);
        // Each, since those of one name are joined, which copies them.
        _headerCount++;
        // The rest is read all the same, for the sake of the headers that later requests refer to.
        if (IsTooLarge)
            return;
        if (name.StartsWith(':'))
        {
            _isMalformed |= _hasFields || !TrySetPseudo(name, value);
            return;
        }
        _hasFields = true;
        _isMalformed |= name.Length == 0 || value.AsSpan().IndexOfAny('\r', '\n', '\0') >= 0;
        // The authority has said it.
        if (!name.Equals(HeaderNames.Host, StringComparison.OrdinalIgnoreCase) || !_headers.ContainsKey(HeaderNames.Host))
            _headers.Append(name, value);
    }

    private bool TrySetPseudo(string name, string value)
    {
        switch (name)
        {
            case ":method" when Method.Length == 0:
                Method = value;
                return true;
            case ":path" when RawTarget.Length == 0:
                RawTarget = value;
                return true;
            case ":scheme" when Scheme.Length == 0:
                Scheme = value;
                return true;
            case ":authority" when !_headers.ContainsKey(HeaderNames.Host):
                // Not validated: some clients send a URL or the path of a socket.
                _headers.Append(HeaderNames.Host, value);
                return true;
            default:
                return false;
        }
    }

    /// <summary>After any change, the headers of the next request are decoded again, even from the same block.</summary>
    private void Change<T>(ref T property, T value) => (property, _block) = (value, default);

    private int TargetEnd() => RawTarget.IndexOf('?', StringComparison.Ordinal) is var at && at >= 0 ? at : RawTarget.Length;
}
