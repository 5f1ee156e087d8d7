using System.Net;
using System.Runtime.CompilerServices;
using Amazon.Runtime;
using Amazon.S3;
using Amazon.S3.Model;
using EtcdNet.Hosting.Backups.S3;
using EtcdNet.Hosting.Configuration.Options;
using EtcdNet.Server.Backups;
using Serilog;
using MultipartUpload = EtcdNet.Hosting.Backups.S3.MultipartUpload;

namespace EtcdNet.Hosting.Backups;

/// <summary>
/// Backups in a bucket of Amazon S3 or of a compatible store. A file is uploaded in parts while it is written, so it
/// needs no local disk space. The constructor reads no files and does not use the network.
/// </summary>
internal sealed class S3Target : IBackupTarget
{
    private const int ChunkBytes = 1 << 20;

    private readonly TimeProvider _time;
    private readonly S3Connection _connection;
    private readonly StaleUploads _stale;

    /// <param name="options">The bucket, endpoint and region.</param>
    /// <param name="log">The log of the process.</param>
    /// <param name="credentials">Selects a credential provider; null for the SDK's default chain.</param>
    /// <param name="time">The clock; null for the system clock.</param>
    public S3Target(S3Options options, ILogger log, Func<AWSCredentials>? credentials = null, TimeProvider? time = null)
    {
        _time = time ?? TimeProvider.System;
        var source = new AwsCredentialSource(credentials ?? AwsCredentialSource.ResolveDefault, _time);
        _connection = new S3Connection(options, source, _time);
        _stale = new StaleUploads(_connection, _time, log.ForContext<S3Target>());
    }

    /// <inheritdoc/>
    public string Location => _connection.Location;

    /// <inheritdoc/>
    public string Kind => "s3";

    /// <inheritdoc/>
    public void Dispose() => _connection.Dispose();

    /// <inheritdoc/>
    public async Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellation)
    {
        string prefix = _connection.Prefix;
        var names = new List<string>();
        var tokens = new HashSet<string>();
        var request = new ListObjectsV2Request { BucketName = _connection.Bucket, Prefix = prefix };
        while (true)
        {
            ListObjectsV2Response page = await _connection
                .RunAsync("list", (client, token) => client.ListObjectsV2Async(request, token), cancellation)
                .ConfigureAwait(false);
            // The SDK reads any well-formed XML, such as a proxy's login page, as an empty listing.
            if (page is { Name: null, IsTruncated: null, KeyCount: null, S3Objects: null or [] })
                throw new IOException($"cannot list in {Location}: the response is not an S3 listing");
            names.AddRange((page.S3Objects ?? [])
                .Where(item => item.Key?.StartsWith(prefix, StringComparison.Ordinal) == true)
                .Select(item => item.Key[prefix.Length..]));
            if (page is not { IsTruncated: true, NextContinuationToken: { } next })
                return names;
            if (!tokens.Add(next))
                throw new IOException($"cannot list in {Location}: the store repeats a page of the listing");
            request.ContinuationToken = next;
        }
    }

    /// <inheritdoc/>
    public async Task<IBackupFile> CreateAsync(string name, long bytes, CancellationToken cancellation)
    {
        await _stale.CleanUpAsync(name, cancellation).ConfigureAwait(false);
        return await MultipartUpload.StartAsync(_connection, _stale, _connection.Prefix + name, bytes, cancellation)
            .ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> ReadAsync(
        string name, [EnumeratorCancellation] CancellationToken cancellation)
    {
        using GetObjectResponse? found = await _connection
            .RunAsync("read", (client, token) => OpenAsync(client, name, token), cancellation).ConfigureAwait(false);
        if (found is null)
            yield break;
        byte[] chunk = new byte[ChunkBytes];
        Stream content = found.ResponseStream;
        while (await ReadChunkAsync(content, chunk, cancellation).ConfigureAwait(false) is > 0 and int read)
            yield return chunk.AsMemory(0, read);
    }

    /// <inheritdoc/>
    public Task DeleteAsync(string name, CancellationToken cancellation) =>
        _connection.RunAsync(
            "delete",
            (client, token) => client.DeleteObjectAsync(_connection.Bucket, _connection.Prefix + name, token),
            cancellation);

    /// <summary>Starts downloading an object. Returns null if the object is empty.</summary>
    private async Task<GetObjectResponse?> OpenAsync(AmazonS3Client client, string name, CancellationToken cancellation)
    {
        // Request a byte range. Otherwise the SDK checks the data against the ETag as an MD5 hash, which it is not in
        // all stores. Backups have their own checksums.
        var request = new GetObjectRequest
        {
            BucketName = _connection.Bucket,
            Key = _connection.Prefix + name,
            ByteRange = new ByteRange("bytes=0-"),
        };
        try
        {
            return await client.GetObjectAsync(request, cancellation).ConfigureAwait(false);
        }
        catch (AmazonS3Exception error) when (error.StatusCode == HttpStatusCode.RequestedRangeNotSatisfiable)
        {
            return null;
        }
    }

    private async Task<int> ReadChunkAsync(Stream content, Memory<byte> chunk, CancellationToken cancellation)
    {
        using var timeout = new CancellationTokenSource(S3Connection.ResponseTimeout, _time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellation);
        try
        {
            return await content.ReadAsync(chunk, either.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (!cancellation.IsCancellationRequested)
        {
            throw _connection.Failure("read", timeout.IsCancellationRequested
                ? new IOException($"no data received for {S3Connection.ResponseTimeout.TotalSeconds} seconds")
                : error);
        }
    }
}
