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
        (string bucket, string prefix) = (connection.Bucket, connection.Prefix);
        var positions = new HashSet<string?>();
        string? lastKey = null;
        var request = new ListObjectsV2Request { BucketName = bucket, Prefix = prefix };
        await foreach (ListObjectsV2Response page in connection
            .PagesAsync("list", pages => pages.ListObjectsV2(request).Responses, cancellation).ConfigureAwait(false))
        {
            bool isIdentified = page.Name is not null || page.KeyCount is not null;
            if (!Visit(page.S3Objects ?? [], isIdentified, page.IsTruncated, page.NextContinuationToken))
                return;
        }
        // A store that knows only the first version of the call sends no token, and continues after a given key.
        if (lastKey is not null)
        {
            var rest = new ListObjectsRequest { BucketName = bucket, Prefix = prefix, Marker = lastKey };
            await foreach (ListObjectsResponse page in connection
                .PagesAsync("list", pages => pages.ListObjects(rest).Responses, cancellation).ConfigureAwait(false))
            {
                if (!Visit(page.S3Objects ?? [], page.Name is not null, page.IsTruncated, token: null))
                    return;
            }
        }
        throw Failure("the listing is incomplete and cannot be continued");

        // Returns whether more pages follow.
        bool Visit(List<S3Object> objects, bool isIdentified, bool? isTruncated, string? token)
        {
            // The SDK reads any well-formed XML, such as a proxy's login page, as an empty listing.
            if (!isIdentified && isTruncated is null && objects.Count == 0)
                throw Failure("the response is not an S3 listing");
            foreach (S3Object item in objects)
            {
                if (item.Key?.StartsWith(prefix, StringComparison.Ordinal) == true)
                    visit(item.Key[prefix.Length..]);
            }
            lastKey = objects.LastOrDefault()?.Key ?? lastKey;
            if (!(isTruncated ?? (!string.IsNullOrEmpty(token) || objects.Count >= PageKeys)))
                return false;
            if (!positions.Add(string.IsNullOrEmpty(token) ? lastKey : token))
                throw Failure("the store repeats a page of the listing");
            return true;
        }

        IOException Failure(string reason) => new($"cannot list in {connection.Location}: {reason}");
    }
}
