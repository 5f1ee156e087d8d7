using EtcdNet.Core.Calls;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Runtime;

namespace EtcdNet.Operations.Backups;

/// <summary>
/// Writes a snapshot stream to a backup file, in the format that a client would save: the database followed by its
/// SHA-256. The file is compressed if its name says so.
/// </summary>
internal sealed class BackupWriter(IBackupTarget target, BackupName name, WorkLanes lanes)
    : IResponseStream<SnapshotResponse>, IAsyncDisposable
{
    // The database's SHA-256, which is the last message.
    private const int ChecksumBytes = 32;

    // Compressing this much takes about a millisecond, after which the thread is released for other work.
    private const int SliceBytes = 64 << 10;

    private IBackupFile? _file;
    private GzipEncoder? _gzip;

    /// <summary>The size of the file so far.</summary>
    public long Bytes { get; private set; }

    /// <summary>The SHA-256 at the end of the snapshot, once it was written.</summary>
    public ReadOnlyMemory<byte> Checksum { get; private set; }

    /// <inheritdoc/>
    public async ValueTask WriteAsync(SnapshotResponse message, CancellationToken cancellation)
    {
        long size = (long)message.RemainingBytes + message.Blob.Length + ChecksumBytes;
        _file ??= await target.CreateAsync(name.ToString(), size, cancellation).ConfigureAwait(false);
        if (name.IsCompressed)
            await CompressAsync(message.Blob.Memory, cancellation).ConfigureAwait(false);
        else
            await StoreAsync(message.Blob.Memory, cancellation).ConfigureAwait(false);
        if (message is { RemainingBytes: 0, Blob.Length: ChecksumBytes })
            Checksum = message.Blob.ToByteArray();
    }

    /// <summary>Commits the file after the last message.</summary>
    public async Task CompleteAsync(CancellationToken cancellation)
    {
        IBackupFile file = _file ?? throw new InvalidOperationException("the snapshot is empty");
        if (_gzip is not null)
            await StoreAsync(_gzip.Finish(), cancellation).ConfigureAwait(false);
        await file.CompleteAsync(cancellation).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public ValueTask DisposeAsync()
    {
        _gzip?.Dispose();
        return _file?.DisposeAsync() ?? ValueTask.CompletedTask;
    }

    private async Task CompressAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation)
    {
        _gzip ??= new GzipEncoder(isScheduledBackup: true);
        for (int offset = 0; offset < bytes.Length; offset += SliceBytes)
        {
            await lanes.Medium.YieldAsync(cancellation);
            int length = Math.Min(SliceBytes, bytes.Length - offset);
            ReadOnlyMemory<byte> output = _gzip.Compress(bytes.Span.Slice(offset, length));
            if (!output.IsEmpty)
                await StoreAsync(output, cancellation).ConfigureAwait(false);
        }
    }

    private Task StoreAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation)
    {
        Bytes += bytes.Length;
        return _file!.WriteAsync(bytes, cancellation);
    }
}
