using System.Net;
using Amazon.S3;
using Amazon.S3.Model;
using EtcdNet.Runtime;
using Serilog;

namespace EtcdNet.Operations.Backups.S3;

/// <summary>
/// Aborts the multipart uploads that a crash or an outage left behind, because their parts take space indefinitely.
/// Only uploads with this member's name and cluster ID are aborted: other members may be uploading to the same prefix.
/// Names can collide, so an upload must also predate this process, or be an hour old and of the same history.
/// </summary>
/// <param name="connection">The bucket.</param>
/// <param name="time">The clock.</param>
/// <param name="log">The log of the process.</param>
internal sealed class StaleUploads(S3Connection connection, TimeProvider time, ILogger log)
{
    private static readonly TimeSpan s_cleanupTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_interval = TimeSpan.FromHours(1);

    private readonly Lock _lock = new();
    private readonly DateTime _startedAt = WallClock.Now(time).UtcDateTime;

    // The keys of the uploads in progress. A backup and a log archive file can be in flight at the same time.
    private readonly HashSet<string> _activeKeys = [];
    private long? _cleanedAt;
    private bool _hasWarned;

    /// <summary>Protects a key from the cleanup. Must be called before its upload is initiated.</summary>
    public void Begin(string key)
    {
        lock (_lock)
            _activeKeys.Add(key);
    }

    /// <summary>Records that an upload has ended.</summary>
    public void End(string key)
    {
        lock (_lock)
            _activeKeys.Remove(key);
    }

    /// <summary>Aborts one upload. Succeeds if the upload no longer exists.</summary>
    /// <exception cref="IOException">The request failed.</exception>
    public Task AbortAsync(string key, string id, CancellationToken cancellation) =>
        connection.RunAsync("abort an upload", async (client, token) =>
        {
            try
            {
                return await client.AbortMultipartUploadAsync(connection.Bucket, key, id, token).ConfigureAwait(false);
            }
            catch (AmazonS3Exception error) when (error.StatusCode == HttpStatusCode.NotFound)
            {
                return null;
            }
        }, cancellation);

    /// <summary>Aborts stale uploads, at most once an hour. Only the first failure is logged.</summary>
    /// <param name="next">The name of the file that is written next, which identifies the member and cluster.</param>
    /// <param name="cancellation">Cancels the cleanup.</param>
    public async Task CleanUpAsync(string next, CancellationToken cancellation)
    {
        if (BackupName.OfFile(next) is not { } owner)
            return;
        lock (_lock)
        {
            if (_cleanedAt is { } cleanedAt && time.GetElapsedTime(cleanedAt) < s_interval)
                return;
            _cleanedAt = time.GetTimestamp();
        }
        using var timeout = new CancellationTokenSource(s_cleanupTimeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellation);
        try
        {
            await AbortAllAsync(owner, either.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or OperationCanceledException)
        {
            cancellation.ThrowIfCancellationRequested();
            if (Interlocked.Exchange(ref _hasWarned, true))
                return;
            string reason =
                error is IOException ? error.Message : $"not finished in {s_cleanupTimeout.TotalSeconds} seconds";
            log.ForContext("target", connection.Location).ForContext("error", reason).Warning(
                "failed to clean up stale multipart uploads; backups are not affected, but allow "
                + "s3:ListBucketMultipartUploads and s3:AbortMultipartUpload, or add a lifecycle rule to the bucket");
        }
    }

    private async Task AbortAllAsync(BackupName owner, CancellationToken cancellation)
    {
        // The names of all histories begin with the member.
        string prefix = connection.Prefix + owner.Member;
        var request = new ListMultipartUploadsRequest { BucketName = connection.Bucket, Prefix = prefix };
        await foreach (ListMultipartUploadsResponse listed in connection
            .PagesAsync("list uploads", pages => pages.ListMultipartUploads(request).Responses, cancellation)
            .ConfigureAwait(false))
        {
            ListMultipartUploadsResponse page = listed.MultipartUploads is null or []
                ? await ListWithoutPrefixAsync(cancellation).ConfigureAwait(false)
                : listed;
            foreach (var upload in (page.MultipartUploads ?? []).Where(upload => IsStale(upload, owner)))
            {
                await AbortAsync(upload.Key, upload.UploadId, cancellation).ConfigureAwait(false);
                log.ForContext("target", connection.Location).ForContext("file", upload.Key[connection.Prefix.Length..])
                    .Information("aborted a stale multipart upload");
            }
        }
    }

    /// <summary>
    /// Lists the uploads of the entire bucket. MinIO needs this because it treats a prefix as a complete key. Without a
    /// prefix it returns all uploads on one page.
    /// </summary>
    private Task<ListMultipartUploadsResponse> ListWithoutPrefixAsync(CancellationToken cancellation) =>
        connection.RunAsync("list uploads", async (client, token) =>
        {
            try
            {
                return await client.ListMultipartUploadsAsync(connection.Bucket, token).ConfigureAwait(false);
            }
            catch (AmazonS3Exception error) when (error.StatusCode == HttpStatusCode.Forbidden)
            {
                // An access policy may allow listings only within the prefix. Treat the denial as an empty list.
                return new ListMultipartUploadsResponse();
            }
        }, cancellation);

    private bool IsStale(Amazon.S3.Model.MultipartUpload upload, BackupName owner)
    {
        DateTime? initiated = upload.Initiated?.ToUniversalTime();
        if (upload.Key is not { } key || !key.StartsWith(connection.Prefix, StringComparison.Ordinal)
            || BackupName.OfFile(key[connection.Prefix.Length..]) is not { } name
            || (name.Member, name.Cluster) != (owner.Member, owner.Cluster)
            || (initiated > _startedAt
                && (name.History != owner.History || initiated > WallClock.Now(time).UtcDateTime - s_interval)))
        {
            return false;
        }
        lock (_lock)
            return !_activeKeys.Contains(key);
    }
}
