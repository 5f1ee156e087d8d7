using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Server.Calls;

namespace EtcdNet.Server.Backups;

/// <summary>
/// Writes a snapshot stream to a backup file, in the format that a client would save: the database followed by its
/// SHA-256.
/// </summary>
internal sealed class BackupWriter(IBackupTarget target, string name) : IResponseStream<SnapshotResponse>, IAsyncDisposable
{
    // The database's SHA-256, which is the last message.
    private const int ChecksumBytes = 32;

    private IBackupFile? _file;

    /// <summary>Bytes written.</summary>
    public long Bytes { get; private set; }

    /// <summary>The SHA-256 at the end of the file, once it was written.</summary>
    public ReadOnlyMemory<byte> Checksum { get; private set; }

    /// <inheritdoc/>
    public async ValueTask WriteAsync(SnapshotResponse message, CancellationToken cancellation)
    {
        _file ??= await target.CreateAsync(name, (long)message.RemainingBytes + message.Blob.Length + ChecksumBytes, cancellation).ConfigureAwait(false);
        await _file.WriteAsync(message.Blob.Memory, cancellation).ConfigureAwait(false);
        Bytes += message.Blob.Length;
        if (message is { RemainingBytes: 0, Blob.Length: ChecksumBytes })
            Checksum = message.Blob.ToByteArray();
    }

    /// <summary>Commits the file after the last message.</summary>
    public Task CompleteAsync(CancellationToken cancellation) =>
        _file?.CompleteAsync(cancellation) ?? throw new InvalidOperationException("the snapshot is empty");

    /// <inheritdoc/>
    public ValueTask DisposeAsync() => _file?.DisposeAsync() ?? ValueTask.CompletedTask;
}
