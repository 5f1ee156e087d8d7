namespace EtcdNet.Operations.Backups.S3;

/// <summary>
/// Restores the leading slash of a key, as with <c>BUCKET//PREFIX</c>. The SDK signs the correct path, but drops that
/// slash from a path-style URL.
/// </summary>
/// <param name="inner">The next handler.</param>
/// <param name="bucketUrl">The URL of the bucket, with a trailing slash.</param>
/// <param name="prefix">The beginning of all keys.</param>
internal sealed class LeadingSlashHandler(HttpMessageHandler inner, string bucketUrl, string prefix)
    : DelegatingHandler(inner)
{
    private static readonly UriCreationOptions s_verbatim = new()
    {
        DangerousDisablePathAndQueryCanonicalization = true,
    };

    /// <inheritdoc/>
    protected override Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request, CancellationToken cancellationToken)
    {
        string url = request.RequestUri!.OriginalString;
        if (url.StartsWith(bucketUrl, StringComparison.Ordinal)
            && url[bucketUrl.Length..] is [not '?', ..] key && LeadingSlashes(key) < LeadingSlashes(prefix))
        {
            request.RequestUri = new Uri($"{bucketUrl}/{key}", s_verbatim);
        }
        return base.SendAsync(request, cancellationToken);
    }

    private static int LeadingSlashes(string text) => text.Length - text.AsSpan().TrimStart('/').Length;
}
