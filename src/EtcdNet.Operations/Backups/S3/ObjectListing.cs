using Amazon.S3.Model;

namespace EtcdNet.Operations.Backups.S3;

/// <summary>Lists all objects under a prefix, or fails. A partial listing would restore an older state.</summary>
internal static class ObjectListing
{
    // The size of a full page. If a store omits IsTruncated, more may follow such a page.
    private const int PageKeys = 1000;

    /// <summary>Reports the keys without the prefix, with one page in memory.</summary>
    /// <exception cref="IOException">A request failed, or the listing may be incomplete.</exception>
    public static async Task VisitAsync(S3Connection connection, Action<string> visit, CancellationToken cancellation)
    {
        string prefix = connection.Prefix;
        var positions = new HashSet<string>();
        (string? token, string? marker) = (null, null);
        while (true)
        {
            Page page = await ReadPageAsync(connection, token, marker, cancellation).ConfigureAwait(false);
            // The SDK reads any well-formed XML, such as a proxy's login page, as an empty listing.
            if (page is { IsIdentified: false, IsTruncated: null, Objects.Count: 0 })
                throw Failure("the response is not an S3 listing");
            foreach (S3Object item in page.Objects)
            {
                if (item.Key?.StartsWith(prefix, StringComparison.Ordinal) == true)
                    visit(item.Key[prefix.Length..]);
            }
            token = string.IsNullOrEmpty(page.Token) ? null : page.Token;
            if (!(page.IsTruncated ?? (token is not null || page.Objects.Count >= PageKeys)))
                return;
            // A store that knows only the first version of the call sends no token, and continues after a given key.
            marker = token is null ? page.Objects.LastOrDefault()?.Key : null;
            if (!positions.Add(token ?? marker ?? throw Failure("the listing is incomplete and cannot be continued")))
                throw Failure("the store repeats a page of the listing");
        }

        IOException Failure(string reason) => new($"cannot list in {connection.Location}: {reason}");
    }

    private static Task<Page> ReadPageAsync(
        S3Connection connection, string? token, string? marker, CancellationToken cancellation) =>
        connection.RunAsync("list", async (client, limit) =>
        {
            (string bucket, string prefix) = (connection.Bucket, connection.Prefix);
            if (marker is not null)
            {
                var after = new ListObjectsRequest { BucketName = bucket, Prefix = prefix, Marker = marker };
                ListObjectsResponse rest = await client.ListObjectsAsync(after, limit).ConfigureAwait(false);
                return new Page(rest.S3Objects ?? [], rest.IsTruncated, Token: null, rest.Name is not null);
            }
            var request = new ListObjectsV2Request { BucketName = bucket, Prefix = prefix, ContinuationToken = token };
            ListObjectsV2Response page = await client.ListObjectsV2Async(request, limit).ConfigureAwait(false);
            bool isIdentified = page.Name is not null || page.KeyCount is not null;
            return new Page(page.S3Objects ?? [], page.IsTruncated, page.NextContinuationToken, isIdentified);
        }, cancellation);

    private sealed record Page(List<S3Object> Objects, bool? IsTruncated, string? Token, bool IsIdentified);
}
