using System.Globalization;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Net.Http.Headers;

namespace EtcdNet.Epoll.Protocol;

/// <summary>The decoded headers and the body of an HTTP/2 request.</summary>
internal sealed class Http2Request(RequestBody body) : IHeaderReceiver, IHttpRequestFeature, IRequestBodyPipeFeature, IHttpRequestBodyDetectionFeature
{
    /// <summary>The maximum total size of a request's headers, as HPACK counts it.</summary>
    public const int HeaderBytesMax = 256 << 10;

    public const string TooLarge = "the request headers are too large";

    private const int HeadersMax = 1000;

    private readonly HeaderFields _headers = new();
    private LastHeaderBlock _block;
    private string? _path;
    private string? _query;
    private Stream? _stream;
    private int _headerCount;
    private RequestHead _head;

    public RequestBody Content => body;

    /// <summary>The size of the headers as HPACK counts it. Counting stops when they are too large.</summary>
    public int HeaderBytes { get; private set; }

    /// <summary>The value of the content-length header as it was received.</summary>
    public long? DeclaredLength => _head.ContentLength;

    public bool IsTooLarge => HeaderBytes > HeaderBytesMax || _headerCount > HeadersMax;

    /// <summary>Why the request is malformed, or null.</summary>
    public string? Problem => _head.Problem;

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
        long tableVersion = decoder.TableVersion;
        if (!_headers.HasChanged && CanHaveBody == hasBody && _block.Is(block, tableVersion))
            return;
        (_block, CanHaveBody) = (default, hasBody);
        _headers.Reset();
        (HeaderBytes, _headerCount, _head) = (0, 0, default);
        bool isValid = decoder.Decode(block, this);
        _head.Complete(isValid ? null : decoder.LastInvalidName, hasBody, allowsProtocol: false);
        (Protocol, Scheme, Method, RawTarget, PathBase, _path, _query) =
            (HttpProtocol.Http2, _head.Scheme ?? "", _head.Method ?? "", _head.Target ?? "", "", null, null);
        if (_head.ContentType is { } contentType)
            _headers.Append(HeaderNames.ContentType, contentType);
        if (_head.Host is { } host)
            _headers.Append(HeaderNames.Host, host);
        if (_head.ContentLength is { } length)
            _headers.Append(HeaderNames.ContentLength, length.ToString(CultureInfo.InvariantCulture));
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
        if (_head.Add(name, value))
            _headers.Append(name, value);
    }

    /// <summary>
    /// Sets a property and forgets the last header block, so that the next request does not inherit the change even if
    /// it has the same block.
    /// </summary>
    private void Change<T>(ref T property, T value) => (property, _block) = (value, default);

    private int TargetEnd() => RawTarget.IndexOf('?', StringComparison.Ordinal) is var at && at >= 0 ? at : RawTarget.Length;
}
