using System.Globalization;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Net.Http.Headers;

namespace EtcdNet.Http2.Protocol;

/// <summary>The decoded headers and the body of an HTTP/2 request.</summary>
internal sealed class Http2Request(RequestBody body) : IHeaderReceiver, IHttpRequestFeature, IRequestBodyPipeFeature, IHttpRequestBodyDetectionFeature
{
    /// <summary>The maximum total size of a request's headers, as HPACK counts it.</summary>
    public const int HeaderBytesMax = 256 << 10;

    private const int HeadersMax = 1000;

    private readonly HeaderFields _headers = new();
    private LastHeaderBlock _block;
    private string? _path;
    private string? _query;
    private Stream? _stream;
    private int _headerCount;
    private SeenFields _seen;

    [Flags]
    private enum SeenFields
    {
        None = 0,
        Method = 1,
        Scheme = 2,
        Path = 4,
        Authority = 8,
        Host = 16,
        Regular = 32,
        Malformed = 64,
    }

    public RequestBody Content => body;

    /// <summary>The size of the headers as HPACK counts it. Counting stops when they are too large.</summary>
    public int HeaderBytes { get; private set; }

    /// <summary>The value of the content-length header as it was received.</summary>
    public long? DeclaredLength { get; private set; }

    public bool IsTooLarge => HeaderBytes > HeaderBytesMax || _headerCount > HeadersMax;

    /// <summary>Whether the headers form a well-formed request (RFC 9113, sections 8.2, 8.3 and 8.5).</summary>
    public bool IsValid { get; private set; }

    public string Protocol { get; set => Change(ref field, value); } = HttpProtocol.Http2;

    public string Scheme { get; set => Change(ref field, value); } = "";

    public string Method { get; set => Change(ref field, value); } = "";

    public string PathBase { get; set => Change(ref field, value); } = "";

    public string Path
    {
        // A request target that does not start with '/', such as * or host:port, has no path.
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

    /// <summary>
    /// Starts the next request by decoding its header block. The decoder must be the connection's, and the same on
    /// every call.
    /// </summary>
    /// <exception cref="Http2ConnectionException">The block is malformed.</exception>
    public void Begin(ReadOnlySpan<byte> block, HeaderDecoder decoder, bool hasBody)
    {
        body.Reset();
        CanHaveBody = hasBody;
        long tableVersion = decoder.TableVersion;
        if (!_headers.HasChanged && _block.Is(block, tableVersion))
            return;
        _block = default;
        _headers.Reset();
        (Protocol, Scheme, Method, RawTarget, PathBase, _path, _query) =
            (HttpProtocol.Http2, "", "", "", "", null, null);
        (HeaderBytes, _headerCount, _seen, DeclaredLength) = (0, 0, SeenFields.None, null);
        IsValid = decoder.Decode(block, this) && !Has(SeenFields.Malformed) && HasValidTarget();
        _block.Set(block, tableVersion);
        _headers.HasChanged = false;
    }

    /// <summary>
    /// Merges repeated header fields. This copies them, so it runs only for requests that were not rejected.
    /// </summary>
    public void CombineRepeatedFields() => _headers.Combine();

    void IHeaderReceiver.OnHeader(string name, string value)
    {
        // Ignore further fields. The decoder still reads them, because later requests may refer to their table entries.
        if (IsTooLarge)
            return;
        HeaderBytes += HeaderField.SizeOf(name, value);
        _headerCount++;
        bool isValid = name.StartsWith(':')
            ? !Has(SeenFields.Regular) && TryAddPseudo(name, value)
            : TryAddRegular(name, value);
        if (!isValid)
            _seen |= SeenFields.Malformed;
    }

    private bool TryAddRegular(string name, string value)
    {
        _seen |= SeenFields.Regular;
        if (FieldRules.Is(name, "content-length"))
        {
            if (DeclaredLength is not null
                || !long.TryParse(value, NumberStyles.None, CultureInfo.InvariantCulture, out long length))
            {
                return false;
            }
            DeclaredLength = length;
        }
        // Drop a host field if :authority or an earlier host field has already set the host.
        if (!FieldRules.Is(name, "host") || IsFirst(SeenFields.Host))
            _headers.Append(name, value);
        return FieldRules.IsAllowedInRequest(name, value);
    }

    private bool TryAddPseudo(string name, string value)
    {
        switch (name)
        {
            case ":method" when IsFirst(SeenFields.Method):
                Method = value;
                return FieldRules.IsToken(value);
            case ":path" when IsFirst(SeenFields.Path):
                RawTarget = value;
                return true;
            case ":scheme" when IsFirst(SeenFields.Scheme):
                Scheme = value;
                return value.Length > 0;
            case ":authority" when IsFirst(SeenFields.Authority):
                // The authority is not validated, because some clients send a URL or the path of a socket in it.
                _seen |= SeenFields.Host;
                _headers.Append(HeaderNames.Host, value);
                return true;
            default:
                return false;
        }
    }

    private bool HasValidTarget()
    {
        if (Method == "CONNECT")
            return Has(SeenFields.Authority) && !Has(SeenFields.Scheme) && !Has(SeenFields.Path);
        return Has(SeenFields.Method) && Has(SeenFields.Scheme)
            && (RawTarget.StartsWith('/') || (RawTarget == "*" && Method == "OPTIONS"));
    }

    private bool Has(SeenFields field) => (_seen & field) != 0;

    private bool IsFirst(SeenFields field)
    {
        bool isFirst = !Has(field);
        _seen |= field;
        return isFirst;
    }

    /// <summary>
    /// Sets a property and forgets the last header block, so that the next request does not inherit the change even if
    /// it has the same block.
    /// </summary>
    private void Change<T>(ref T property, T value) => (property, _block) = (value, default);

    private int TargetEnd() => RawTarget.IndexOf('?', StringComparison.Ordinal) is var at && at >= 0 ? at : RawTarget.Length;
}
