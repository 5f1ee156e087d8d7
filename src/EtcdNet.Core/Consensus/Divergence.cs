using System.Diagnostics.CodeAnalysis;
using EtcdNet.Protocol;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Consensus;

/// <summary>
/// Whether this member has found that its state differs from that of a majority, or that it is the wiped member of a
/// larger cluster. The finding lasts until the process ends. The member's log is still valid, so it keeps voting and
/// acknowledging entries, but nothing may rely on its state. Thread-safe.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "A token source without a timer holds no resources.")]
public sealed class Divergence
{
    /// <summary>The error for clients and health checks. Callers may be anonymous, so it reveals no figures.</summary>
    public static readonly EtcdError Error = new(
        GrpcStatus.Unavailable,
        "etcdnet: this member's data has diverged from the other members; use another endpoint and see its log");

    private readonly CancellationTokenSource _found = new();
    private volatile IReadOnlyCollection<ulong>? _majority;

    /// <summary>Whether this member has diverged.</summary>
    public bool IsFound => _majority is not null;

    /// <summary>Cancelled when this member has diverged.</summary>
    public CancellationToken Found => _found.Token;

    /// <summary>The voters that agreed with each other against this member; empty unless it has diverged.</summary>
    internal IReadOnlyCollection<ulong> Majority => _majority ?? [];

    /// <summary>Takes this member out of service.</summary>
    internal void Declare(IReadOnlyCollection<ulong> majority)
    {
        _majority = majority;
        // Cancel asynchronously, because thousands of streams may end.
        _ = _found.CancelAsync();
    }
}
