using System.Collections.Immutable;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Raft;

namespace EtcdNet.Simulation.Tests.Replicas;

/// <summary>The durable contents of a data directory. A copy of the directory is the same object.</summary>
/// <param name="Base">The state at <paramref name="BaseEntry"/>.</param>
/// <param name="BaseEntry">The last entry that the log no longer holds. It is 0 for a member that joins.</param>
/// <param name="State">Raft's hard state.</param>
internal sealed record Volume(Data Base, EntryId BaseEntry, HardState State)
{
    public ImmutableList<Entry> Entries { get; init; } = [];

    /// <summary>The history file.</summary>
    public HistoryRecord? Record { get; init; }

    /// <summary>Whether no member has started on it, so that the checks of a first start are still due.</summary>
    public bool IsBlank { get; init; }

    public static Volume Joining => new(Data.Empty, default, default) { IsBlank = true };

    public static Volume Bootstrapping(int members) => Restored([], members) with { IsBlank = true };

    public static Volume Restored(ImmutableList<int> writes, int members) =>
        new(Data.Of(writes, members, haveStarted: false), new EntryId(1, (ulong)members),
            new HardState(1, 0, (ulong)members));
}
