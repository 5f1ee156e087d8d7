namespace EtcdNet.Conformance.V2;

/// <summary>An HTTP request to the v2 API.</summary>
/// <param name="Method">The HTTP method.</param>
/// <param name="Target">The path and query, which are sent without normalization.</param>
/// <param name="Body">The request body, if any.</param>
/// <param name="ContentType">The media type of the body.</param>
internal sealed record V2Call(string Method, string Target, string? Body = null, string ContentType = V2Call.Form)
{
    public const string Form = "application/x-www-form-urlencoded";

    /// <summary>Whether the order of a directory's children in the response is defined.</summary>
    public bool IsSorted { get; init; }

    /// <summary>The user and password for basic authentication, separated by a colon.</summary>
    public string? Credentials { get; init; }

    public override string ToString() =>
        Body is null ? $"{Method} {Target}" : $"{Method} {Target} [{ContentType}] {Body}";
}
