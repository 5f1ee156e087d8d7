using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Leasepb;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.StateMachine;

/// <summary>
/// The complete state between two entries, which can be exported while the member keeps applying entries. Metadata is
/// copied, and keys are read through a <see cref="PinnedHistory"/>. Dispose it promptly, because physical compaction
/// waits for it.
/// </summary>
public sealed class PinnedState : IDisposable
{
    internal PinnedState(PinnedHistory history) => History = history;

    /// <summary>The index of the last entry included.</summary>
    public required ulong AppliedIndex { get; init; }

    /// <summary>The term of the last entry included.</summary>
    public required ulong AppliedTerm { get; init; }

    /// <summary>The keys and their history.</summary>
    public PinnedHistory History { get; }

    /// <summary>The leases in unspecified order.</summary>
    public required IReadOnlyList<Lease> Leases { get; init; }

    /// <summary>Active alarms.</summary>
    public required IReadOnlyList<AlarmMember> Alarms { get; init; }

    /// <summary>Users, roles and permissions.</summary>
    public required AuthView Auth { get; init; }

    /// <summary>The members, sorted by ID.</summary>
    public required IReadOnlyList<Cluster.Member> Members { get; init; }

    /// <summary>The IDs of removed members.</summary>
    public required IReadOnlyList<ulong> Removed { get; init; }

    /// <summary>The cluster version; empty until it has been decided.</summary>
    public required string ClusterVersion { get; init; }

    /// <summary>The target version of the downgrade in progress, or null if there is no downgrade.</summary>
    public required string? DowngradeTarget { get; init; }

    /// <summary>The serialized raftpb.ConfState; empty before the first configuration change.</summary>
    public required ReadOnlyMemory<byte> ConfState { get; init; }

    /// <summary>The store of the v2 API. It is shared and must not be modified.</summary>
    public V2Image? V2 { get; init; }

    /// <inheritdoc/>
    public void Dispose() => History.Dispose();
}
