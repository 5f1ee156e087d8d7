using EtcdNet.StateMachine;
using EtcdNet.Storage.Bolt;

namespace EtcdNet.Server.Snapshots;

/// <summary>The state of a snapshot as a member takes it that runs etcd itself: its database file, and the v2 store in the message.</summary>
public sealed class EtcdSnapshot : IDisposable
{
    private const int PieceBytes = 1 << 20;
    private readonly BoltFile _file;

    /// <summary>Reads everything once to learn how large the file is, which may take seconds.</summary>
    /// <param name="state">Has to stay pinned.</param>
    /// <param name="cancellation">Ends the reading.</param>
    internal EtcdSnapshot(PinnedState state, CancellationToken cancellation)
    {
        V2Store = EtcdV2Store.Of(state);
        _file = EtcdDatabase.Of(state);
        try
        {
            do
                cancellation.ThrowIfCancellationRequested();
            while (_file.MeasureNext(PieceBytes));
        }
        catch
        {
            _file.Dispose();
            throw;
        }
    }

    /// <summary>For the field data of the snapshot in the message; etcd up to 3.6 ends without it.</summary>
    public ReadOnlyMemory<byte> V2Store { get; }

    /// <summary>Writes the file, once. Blocks on the stream.</summary>
    public void WriteTo(Stream stream)
    {
        ArgumentNullException.ThrowIfNull(stream);
        for (ReadOnlyMemory<byte> piece = _file.WriteNext(PieceBytes); !piece.IsEmpty; piece = _file.WriteNext(PieceBytes))
            stream.Write(piece.Span);
    }

    /// <inheritdoc/>
    public void Dispose() => _file.Dispose();
}
