using EtcdNet.StateMachine;
using EtcdNet.Storage.Bolt;

namespace EtcdNet.Core.Consensus.Snapshots;

/// <summary>
/// A snapshot in the format that an etcd member expects: a bbolt database file, and the v2 store for the Raft message.
/// </summary>
public sealed class EtcdSnapshot : IDisposable
{
    private const int ChunkBytes = 1 << 20;
    private readonly BoltFile _file;

    /// <summary>Reads the entire state once to compute the file size, which may take seconds.</summary>
    /// <param name="state">The state, which must stay pinned.</param>
    /// <param name="cancellation">Cancels the read.</param>
    /// <exception cref="IOException">
    /// This member has missed v2 writes, so a receiver of its snapshot would lose them.
    /// </exception>
    internal EtcdSnapshot(PinnedState state, CancellationToken cancellation)
    {
        if (state.V2 is { Unknown: true, Used: true })
            throw new IOException("this member has missed v2 writes; move the leadership to another member");
        V2Store = EtcdV2Store.Of(state);
        _file = EtcdDatabase.Of(state);
        try
        {
            do
                cancellation.ThrowIfCancellationRequested();
            while (_file.MeasureNext(ChunkBytes));
        }
        catch
        {
            _file.Dispose();
            throw;
        }
    }

    /// <summary>The data field of the Raft snapshot message. etcd up to 3.6 crashes without it.</summary>
    public ReadOnlyMemory<byte> V2Store { get; }

    /// <summary>Writes the database file, blocking on the stream. Call only once.</summary>
    public void WriteTo(Stream stream)
    {
        ArgumentNullException.ThrowIfNull(stream);
        for (ReadOnlyMemory<byte> piece = _file.WriteNext(ChunkBytes); !piece.IsEmpty; piece = _file.WriteNext(ChunkBytes))
            stream.Write(piece.Span);
    }

    /// <inheritdoc/>
    public void Dispose() => _file.Dispose();
}
