using System.Net;
using Amazon.S3;
using Amazon.S3.Model;
using EtcdNet.Runtime;
using Serilog;

namespace EtcdNet.Operations.Backups.S3;

/// <summary>
/// Aborts the multipart uploads that a crash or an outage left behind, because their parts take space indefinitely.
/// Only uploads with this member's name and cluster ID are aborted: other members may be uploading to the same prefix.
/// Names can collide, so an upload must also predate this process or be one that this process left behind.
/// </summary>
/// <param name="connection">The bucket.</param>
/// <param name="time">The clock.</param>
/// <param name="log">The log of the process.</param>
internal sealed class StaleUploads(S3Connection connection, TimeProvider time, ILogger log)
{
    /// <summary>
    /// The maximum number of leftover uploads that are remembered, which bounds memory while cleanups fail. Uploads
    /// beyond this number are aborted after the next restart.
    /// </summary>
    private const int MaxLeftovers = 10_000;

    private static readonly TimeSpan s_cleanupTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_retryInterval = TimeSpan.FromHours(1);

    private readonly Lock _lock = new();
    private readonly DateTime _startedAt = WallClock.Now(time).UtcDateTime;

    // The keys of the uploads in progress. A backup and a log archive file can be in flight at the same time.
    private readonly HashSet<string> _activeKeys = [];

    // The uploads that this process may have left behind. They are tracked by key instead of upload ID, because the
    // response that carries the ID may be lost.
    private readonly HashSet<string> _leftoverKeys = [];

    // Whether stale uploads may exist. Initially true, because the previous process may have crashed.
    private bool _mayExist = true;
    private long? _failedAt;
    private bool _hasWarned;

    /// <summary>Protects a key from the cleanup. Must be called before its upload is initiated.</summary>
    public void Begin(string key)
    {
        lock (_lock)
            _activeKeys.Add(key);
    }

    /// <summary>Records that an upload has ended.</summary>
    /// <param name="key">The key of the upload.</param>
    /// <param name="mayRemain">The store may still have the upload.</param>
    public void End(string key, bool mayRemain)
    {
        lock (_lock)
        {
            _activeKeys.Remove(key);
            _mayExist |= mayRemain;
            if (mayRemain && _leftoverKeys.Count < MaxLeftovers)
                _leftoverKeys.Add(key);
        }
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

    /// <summary>Aborts stale uploads if there may be any. A failure is logged and retried later.</summary>
    /// <param name="next">The name of the file that is written next, which identifies the member and cluster.</param>
    /// <param name="cancellation">Cancels the cleanup.</param>
    public async Task CleanUpAsync(string next, CancellationToken cancellation)
    {
        if (BackupName.OfFile(next) is not { } owner || TryStartCleanup() is not { } leftovers)
            return;
        using var timeout = new CancellationTokenSource(s_cleanupTimeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellation);
        try
        {
            await AbortAllAsync(owner, leftovers, either.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or OperationCanceledException)
        {
            lock (_lock)
                _leftoverKeys.UnionWith(leftovers);
            cancellation.ThrowIfCancellationRequested();
            Postpone(error is IOException ? error.Message : $"not finished in {s_cleanupTimeout.TotalSeconds} seconds");
        }
    }

    /// <summary>Takes the keys that this process left behind; returns null if no cleanup is due.</summary>
    private HashSet<string>? TryStartCleanup()
    {
        lock (_lock)
        {
            if (!_mayExist || (_failedAt is { } failedAt && time.GetElapsedTime(failedAt) < s_retryInterval))
                return null;
            _mayExist = false;
            HashSet<string> leftovers = [.. _leftoverKeys];
            _leftoverKeys.Clear();
            return leftovers;
        }
    }

    private void Postpone(string reason)
    {
        lock (_lock)
        {
            (_mayExist, _failedAt) = (true, time.GetTimestamp());
            if (_hasWarned)
                return;
            _hasWarned = true;
        }
        log.ForContext("target", connection.Location).ForContext("error", reason).Warning(
            "failed to clean up stale multipart uploads; backups are not affected, but allow "
            + "s3:ListBucketMultipartUploads and s3:AbortMultipartUpload, or add a lifecycle rule to the bucket");
    }

    private async Task AbortAllAsync(BackupName owner, HashSet<string> leftovers, CancellationToken cancellation)
    {
        var request = new ListMultipartUploadsRequest
        {
            BucketName = connection.Bucket,
            // The names of all histories begin with the member.
            Prefix = connection.Prefix + owner.Member,
        };
        ListMultipartUploadsResponse page = await ListAsync(request, cancellation).ConfigureAwait(false);
        if (page.MultipartUploads is null or [])
        {
            page = await ListWithoutPrefixAsync(cancellation).ConfigureAwait(false);
            await AbortListedAsync(page, owner, leftovers, cancellation).ConfigureAwait(false);
            return;
        }
        var markers = new HashSet<(string?, string?)>();
        while (true)
        {
            await AbortListedAsync(page, owner, leftovers, cancellation).ConfigureAwait(false);
            if (page.IsTruncated != true || !markers.Add((page.NextKeyMarker, page.NextUploadIdMarker)))
                return;
            (request.KeyMarker, request.UploadIdMarker) = (page.NextKeyMarker, page.NextUploadIdMarker);
            page = await ListAsync(request, cancellation).ConfigureAwait(false);
        }
    }

    private Task<ListMultipartUploadsResponse> ListAsync(
        ListMultipartUploadsRequest request, CancellationToken cancellation) =>
        connection.RunAsync(
            "list uploads", (client, token) => client.ListMultipartUploadsAsync(request, token), cancellation);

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

    private async Task AbortListedAsync(
        ListMultipartUploadsResponse page, BackupName owner, HashSet<string> leftovers, CancellationToken cancellation)
    {
        foreach (var upload in (page.MultipartUploads ?? []).Where(upload => IsStale(upload, owner, leftovers)))
        {
            await AbortAsync(upload.Key, upload.UploadId, cancellation).ConfigureAwait(false);
            log.ForContext("target", connection.Location).ForContext("file", upload.Key[connection.Prefix.Length..])
                .Information("aborted a stale multipart upload");
        }
    }

    private bool IsStale(Amazon.S3.Model.MultipartUpload upload, BackupName owner, HashSet<string> leftovers)
    {
        if (upload.Key is not { } key || !key.StartsWith(connection.Prefix, StringComparison.Ordinal)
            || BackupName.OfFile(key[connection.Prefix.Length..]) is not { } name
            || (name.Member, name.Cluster) != (owner.Member, owner.Cluster)
            || (upload.Initiated?.ToUniversalTime() > _startedAt && !leftovers.Contains(key)))
        {
            return false;
        }
        lock (_lock)
            return !_activeKeys.Contains(key);
    }
}
