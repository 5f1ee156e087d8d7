using EtcdNet.StateMachine;
using EtcdNet.Storage.Bolt;

namespace EtcdNet.Testing.Bolt;

/// <summary>Exports a state as an etcd database in memory.</summary>
public static class DatabaseBytes
{
    private const int ChunkBytes = 1 << 20;

    /// <summary>Returns the database file of the current state.</summary>
    public static byte[] Of(StateMachine.StateMachine machine)
    {
        using PinnedState state = machine.Pin();
        using BoltFile file = EtcdDatabase.Of(state);
        while (file.MeasureNext(ChunkBytes))
        {
            // The file's size must be known before it is written.
        }

        using var bytes = new MemoryStream();
        while (file.WriteNext(ChunkBytes) is { IsEmpty: false } piece)
            bytes.Write(piece.Span);
        return bytes.ToArray();
    }
}
