namespace EtcdNet.Raft;

/// <summary>
/// The addresses of the two local workers when <see cref="RaftOptions.AsyncStorageWrites"/> is enabled. Each worker
/// handles its messages in order. The transport must reject incoming messages that claim one of these addresses as
/// their sender.
/// </summary>
public static class LocalThreads
{
    /// <summary>The worker that persists entries, hard state and snapshots.</summary>
    public const ulong Append = ulong.MaxValue;

    /// <summary>The worker that applies committed entries to the state machine.</summary>
    public const ulong Apply = ulong.MaxValue - 1;

    /// <summary>Returns true if <paramref name="id"/> is the address of a local worker.</summary>
    public static bool Contains(ulong id) => id >= Apply;
}
