using System.Threading.Tasks.Sources;
using EtcdNet.Core.Consensus.Proposals;

namespace EtcdNet.Core.Consensus.Reads;

/// <summary>
/// A read that is waiting for a quorum to confirm the leader (ReadIndex). The thread that removes it from its
/// <see cref="ReadRound"/> must complete it.
/// </summary>
internal sealed class PendingRead(IWaitingClient client) : IValueTaskSource, ICompletion
{
    // Continuations run inline, so the completing thread must not hold a lock or be running a consensus stage (the Raft
    // loop, the WAL writer or the applier).
    private ManualResetValueTaskSourceCore<bool> _core;
    private bool _isCompleted;

    public IWaitingClient Client { get; } = client;

    /// <summary>The error to fail the read with, or null if it may proceed.</summary>
    public Exception? Error { get; set; }

    public ValueTask Task => new(this, _core.Version);

    /// <inheritdoc/>
    public void CompleteInline()
    {
        // A read can be completed twice: if an exception interrupts the notification of the reads in a ReadRound, they
        // are all notified again at shutdown. Only the first call has an effect.
        if (Interlocked.Exchange(ref _isCompleted, true))
            return;
        if (Error is { } error)
            _core.SetException(error);
        else
            _core.SetResult(true);
    }

    public void GetResult(short token) => _core.GetResult(token);

    public ValueTaskSourceStatus GetStatus(short token) => _core.GetStatus(token);

    public void OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _core.OnCompleted(continuation, state, token, flags);
}
