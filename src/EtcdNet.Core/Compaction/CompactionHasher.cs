using System.Diagnostics.CodeAnalysis;
using EtcdNet.Runtime;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc;
using Serilog;

namespace EtcdNet.Core.Compaction;

/// <summary>
/// Hashes the store at each compaction, in the background and one at a time, before the compactor removes anything.
/// Stores with more than <see cref="KeysMax"/> keys are not hashed, because listing their revisions takes too much
/// memory.
/// </summary>
/// <param name="store">The store to hash.</param>
/// <param name="wake">Notifies the applier, from any thread, that the compactor may continue.</param>
/// <param name="log">The process log.</param>
[SuppressMessage("Design", "CA1001", Justification = "A CancellationTokenSource without a timer holds nothing.")]
internal sealed class CompactionHasher(MvccStore store, Action wake, WorkLanes lanes, ILogger log)
{
    /// <summary>
    /// The most keys for which compactions are hashed. That many need about 30 MB for a second or two.
    /// </summary>
    private const long KeysMax = 1_000_000;

    // The most compactions that may wait to be hashed. More would be useless: only the last ten hashes are kept.
    private const int PendingMax = 10;

    private readonly ILogger _log = log.ForContext<CompactionHasher>();
    private CancellationTokenSource _pending = new();
    private bool _isStopped;
    private Task _running = Task.CompletedTask;
    private int _hashing;
    private bool _hasWarned;

    /// <summary>Whether a compaction is waiting for its hash. Thread-safe.</summary>
    public bool IsBusy => Volatile.Read(ref _hashing) > 0;

    /// <summary>
    /// Starts hashing new compactions. Call on the applier's thread between batches, before the compactor runs.
    /// </summary>
    public void Step()
    {
        while (store.TakeScheduled() is { } compaction)
        {
            if (store.LiveKeys > KeysMax || _isStopped)
            {
                compaction.Dispose();
                WarnOnce();
            }
            else
            {
                int pending = Interlocked.Increment(ref _hashing);
                _running = RunAsync(_running, compaction, _pending.Token);
                // Compactions that arrive faster than they are hashed would otherwise block the compactor forever.
                if (pending > PendingMax)
                    CancelPending();
            }
        }
    }

    /// <summary>
    /// Applier's thread: skips the hashes that are not finished, so that the compactor can proceed. Members are not
    /// compared at those compactions.
    /// </summary>
    public void CancelPending()
    {
        _pending.Cancel();
        _pending = new CancellationTokenSource();
    }

    private void WarnOnce()
    {
        if (_hasWarned || _isStopped)
            return;
        _hasWarned = true;
        _log.Warning(
            "a store of more than {KeysMax} keys is not hashed at compactions: compaction hash checks are skipped",
            KeysMax);
    }

    /// <summary>
    /// Cancels unfinished hashes and waits until they stop reading the store. Call on the applier's thread.
    /// </summary>
    public void Stop()
    {
        _isStopped = true;
        CancelPending();
        _running.Wait();
    }

    private async Task RunAsync(Task previous, ScheduledCompaction compaction, CancellationToken cancellation)
    {
        await previous.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        try
        {
            await lanes.Compactions.EnterAsync(cancellation);
            compaction.Hash(cancellation);
        }
        catch (OperationCanceledException)
        {
            // Skipping a hash is safe, because the corruption check compares only the hashes that a member has.
        }
        catch (BackendCorruptedException damage)
        {
            _log.Error("the state at compaction {Revision} could not be hashed: {Damage:l}", compaction.Revision, damage.Message);
        }
        finally
        {
            compaction.Dispose();
            Interlocked.Decrement(ref _hashing);
            wake();
        }
    }
}
