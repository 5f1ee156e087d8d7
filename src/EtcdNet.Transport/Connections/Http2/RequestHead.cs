using System.Globalization;

namespace EtcdNet.Transport.Connections.Http2;

/// <summary>
/// Collects the fields that control a request, and checks that the request is well-formed (RFC 9113, sections 8.2, 8.3
/// and 8.5). Like grpc-go, it ignores the fields that a proxy may have copied from another request and that a call does
/// not need.
/// </summary>
internal struct RequestHead
{
    /// <summary>How much of a field's name appears in <see cref="Problem"/>.</summary>
    public const int QuotedCharactersMax = 64;

    /// <summary>Longer than the path of any method. Kestrel would keep a long text for the whole connection.</summary>
    private const int CallFieldLengthMax = 2048;

    private const string GrpcContentType = "application/grpc";

    private string? _authority;
    private string? _host;
    private string? _lengthText;
    private bool _hasRegularField;
    private bool _hasTwoLengths;

    public string? Method { get; private set; }

    public string? Scheme { get; private set; }

    public string? Target { get; private set; }

    /// <summary>The protocol of an extended CONNECT request (RFC 8441).</summary>
    public string? Protocol { get; private set; }

    /// <summary>The authority, or else the host field. Clients also send URLs and socket paths here.</summary>
    public readonly string? Host => string.IsNullOrEmpty(_authority) ? _host ?? _authority : _authority;

    /// <summary>The first content type, unless only a later one is that of gRPC.</summary>
    public string? ContentType { get; private set; }

    /// <summary>The length that the body must have. Valid after <see cref="Complete"/>.</summary>
    public long? ContentLength { get; private set; }

    /// <summary>Why the request is malformed, or null. It names no field value, because those can be secrets.</summary>
    public string? Problem { get; private set; }

    /// <summary>Reads the next field.</summary>
    /// <returns>Whether it is an ordinary field, which the caller must pass to the application.</returns>
    public bool Add(string name, string value)
    {
        if (name.StartsWith(':'))
        {
            if (_hasRegularField || !TryAddPseudo(name, value))
                Problem ??= $"the field {Quote(name)} is unknown, repeated or out of order";
            return false;
        }
        _hasRegularField = true;
        if (FieldRules.Is(name, "content-type"))
            ContentType = ContentType is null || (IsGrpc(value) && !IsGrpc(ContentType)) ? value : ContentType;
        else if (FieldRules.Is(name, "host"))
            _host ??= value;
        else if (FieldRules.Is(name, "content-length"))
            (_hasTwoLengths, _lengthText) = (_lengthText is not null, value);
        else if (FieldRules.Is(name, "connection"))
            Problem ??= "HTTP/2 does not allow the field \"connection\"";
        else
            return FieldRules.IsAllowedInRequest(name, value);
        return false;
    }

    /// <summary>Checks the request after its last field, and sets <see cref="Problem"/>.</summary>
    /// <param name="invalidName">The name of a field that has an invalid character, or null.</param>
    /// <param name="hasBody">Whether the stream stays open after the headers.</param>
    public void Complete(string? invalidName, bool hasBody)
    {
        if (invalidName is not null)
            Problem = $"the name or value of the field {Quote(invalidName)} has an invalid character";
        if (IsGrpc(ContentType))
            SimplifyCall();
        if (_lengthText is not null)
        {
            bool isNumber = long.TryParse(_lengthText, NumberStyles.None, CultureInfo.InvariantCulture, out long bytes);
            ContentLength = bytes;
            if (!isNumber || _hasTwoLengths || (!hasBody && bytes > 0))
                Problem ??= "the field \"content-length\" is invalid";
        }
        Problem ??= FindTargetProblem();
    }

    /// <summary>Whether a content type is that of gRPC, with or without a subtype or parameters.</summary>
    public static bool IsGrpc(ReadOnlySpan<char> contentType) =>
        contentType.StartsWith(GrpcContentType, StringComparison.OrdinalIgnoreCase)
        && contentType[GrpcContentType.Length..] is [] or ['+' or ';', ..];

    /// <summary>Shortens a long text. A path keeps the start of both its service and its method.</summary>
    private static string? Shorten(string? text)
    {
        const int Half = CallFieldLengthMax / 2;
        if (text is not { Length: > CallFieldLengthMax })
            return text;
        ReadOnlySpan<char> rest = text.AsSpan(Math.Max(Half, text.LastIndexOf('/')));
        return string.Concat(text.AsSpan(0, Half), rest[..Math.Min(Half, rest.Length)]);
    }

    private static bool IsScheme(string? text) => text is "http" or "https" || Uri.CheckSchemeName(text);

    /// <summary>Shortens a client's text for a log, and replaces everything but printable ASCII.</summary>
    private static string Quote(string text) =>
        $"\"{string.Concat(text.Take(QuotedCharactersMax).Select(static c => c is >= ' ' and <= '~' ? c : '?'))}\"";

    /// <summary>Drops what a gRPC call does not need. Its messages carry their own lengths.</summary>
    private void SimplifyCall()
    {
        (Method, Target, Protocol, _lengthText) = (Shorten(Method), Shorten(Target), null, null);
        Scheme = Scheme == "https" ? Scheme : "http";
    }

    private readonly string? FindTargetProblem()
    {
        if (Method is null || !FieldRules.IsToken(Method))
            return "the field \":method\" is missing or invalid";
        if (Protocol is not null && Method != "CONNECT")
            return "the field \":protocol\" is not allowed in this request";
        if (Method == "CONNECT" && Protocol is null)
            return _authority is null || Scheme is not null || Target is not null ? "invalid CONNECT request" : null;
        if (!IsScheme(Scheme))
            return "the field \":scheme\" is missing or invalid";
        bool isValid = Target is ['/', ..] || (Target == "*" && Method == "OPTIONS");
        return isValid ? null : "the field \":path\" is missing or invalid";
    }

    private bool TryAddPseudo(string name, string value)
    {
        switch (name)
        {
            case ":method" when Method is null:
                Method = value;
                return true;
            case ":path" when Target is null:
                Target = value;
                return true;
            case ":scheme" when Scheme is null:
                Scheme = value;
                return true;
            case ":authority" when _authority is null:
                _authority = value;
                return true;
            case ":protocol" when Protocol is null:
                Protocol = value;
                return true;
            default:
                return false;
        }
    }
}
