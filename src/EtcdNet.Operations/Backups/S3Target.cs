using System.Runtime.CompilerServices;
using Amazon.Runtime;
using EtcdNet.Operations.Backups.S3;
using Serilog;

namespace EtcdNet.Operations.Backups;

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
    public int WriteBufferBytes => MultipartUpload.MinPartBytes;

    /// <inheritdoc/>
    public void Dispose() => _connection.Dispose();

    /// <inheritdoc/>
    public Task VisitAsync(Action<string> visit, CancellationToken cancellation) =>
        ObjectListing.VisitAsync(_connection, visit, cancellation);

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
        using var download = new ObjectDownload(_connection, name, _time);
        byte[] chunk = new byte[ChunkBytes];
        while (await download.ReadAsync(chunk, cancellation).ConfigureAwait(false) is > 0 and int read)
            yield return chunk.AsMemory(0, read);
    }

    /// <inheritdoc/>
    public Task DeleteAsync(string name, CancellationToken cancellation) =>
        _connection.RunAsync(
            "delete",
            (client, token) => client.DeleteObjectAsync(_connection.Bucket, _connection.Prefix + name, token),
            cancellation);
}
