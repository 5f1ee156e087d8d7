using System.IO.Pipelines;
using EtcdNet.Grpc.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Net.Http.Headers;

namespace EtcdNet.Grpc.Http2;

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

    /// <summary>Whether it is a call of gRPC.</summary>
    public bool IsGrpc { get; private set; }

    /// <summary>Whether its headers need no further look: a POST of the usual content type, without a deadline and not compressed.</summary>
    public bool IsPlainCall { get; private set; }

    public bool IsTooLarge => _headerBytes > HeaderBytesMax || _headerCount > HeadersMax;

    /// <summary>Whether the headers are those of a request.</summary>
    public bool IsValid => !_isMalformed && Method.Length > 0 && RawTarget.Length > 0 && Scheme.Length > 0;

    public string Protocol { get; set; } = HttpProtocol.Http2;

    public string Scheme { get; set; } = "";

    public string Method { get; set; } = "";

    public string PathBase { get; set; } = "";

    public string Path
    {
        // Of another target (*, an address) there is no path.
        get => _path ??= RawTarget.StartsWith('/') ? PathString.FromUriComponent(RawTarget[..TargetEnd()]).Value! : "";
        set => _path = value;
    }

    public string QueryString
    {
        get => _query ??= RawTarget[TargetEnd()..];
        set => _query = value;
    }

    public string RawTarget { get; set; } = "";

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
        (Scheme, Method, RawTarget, PathBase, _path, _query) = ("", "", "", "", null, null);
        (_headerBytes, _headerCount, _hasFields, _isMalformed, _block) = (0, 0, false, false, default);
        decoder.Decode(block, this);
        string contentType = _headers[HeaderNames.ContentType].ToString();
        IsGrpc = contentType.StartsWith(GrpcApplication.ContentType, StringComparison.OrdinalIgnoreCase);
        IsPlainCall = contentType == GrpcApplication.ContentType && Method == "POST"
            && !_headers.ContainsKey(HeaderNames.GrpcTimeout) && !_headers.ContainsKey(HeaderNames.GrpcEncoding);
        _block.Set(block, tableVersion);
        _headers.HasChanged = false;
    }

    /// <summary>The request goes to code that may change any part of it: the next one is decoded anew.</summary>
    public void ForgetBlock() => _block = default;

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
                // Clients of etcd send all kinds: URLs, paths of sockets.
                _headers.Append(HeaderNames.Host, value);
                return true;
            default:
                return false;
        }
    }

    private int TargetEnd() => RawTarget.IndexOf('?', StringComparison.Ordinal) is var at && at >= 0 ? at : RawTarget.Length;
}
