using System.Diagnostics.CodeAnalysis;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc;
using Serilog;

namespace EtcdNet.Server.Compaction;

/// <summary>
/// Hashes the state of each compaction before the compactor changes it, in the background, one at a time. A store of more than
/// <see cref="KeysMax"/> keys is not hashed: the list of its revisions would take more memory than a hash is worth.
/// </summary>
/// <param name="store">What is hashed.</param>
/// <param name="wake">Tells the applier that the compactor may go on; any thread.</param>
/// <param name="log">Log of the process.</param>
[SuppressMessage("Design", "CA1001", Justification = "A CancellationTokenSource without a timer holds nothing.")]
internal sealed class CompactionHasher(MvccStore store, Action wake, ILogger log)
{
    /// <summary>Keys of the largest store whose compactions are hashed: some 30 MB for a second or two.</summary>
    private const long KeysMax = 1_000_000;

    // Only the hashes of the last ten compactions are kept anyway.
    private const int PendingMax = 10;

    private readonly ILogger _log = log.ForContext<CompactionHasher>();
    private CancellationTokenSource _pending = new();
    private bool _isStopped;
    private Task _running = Task.CompletedTask;
    private int _hashing;
    private bool _isTold;

    /// <summary>A compaction waits for its hash. Any thread.</summary>
    public bool IsBusy => Volatile.Read(ref _hashing) > 0;

    /// <summary>Applier's thread, between two batches and before the compactor's step.</summary>
    public void Step()
    {
        while (store.TakeScheduled() is { } compaction)
        {
            if (store.LiveKeys > KeysMax || _isStopped)
            {
                compaction.Dispose();
                TellOnce();
            }
            else
            {
                CancellationToken cancellation = _pending.Token;
                int pending = Interlocked.Increment(ref _hashing);
                _running = _running.ContinueWith(
                    _ => Run(compaction, cancellation), CancellationToken.None, TaskContinuationOptions.None,
                    TaskScheduler.Default);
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

    private void TellOnce()
    {
        if (_isTold || _isStopped)
            return;
        _isTold = true;
        _log.Warning("a store of more than {KeysMax} keys is not hashed at compactions: members cannot be compared there", KeysMax);
    }

    /// <summary>Applier's thread: gives up what is not done, and returns when nothing is read any more.</summary>
    public void Stop()
    {
        _isStopped = true;
        CancelPending();
        _running.Wait();
    }

    private void Run(ScheduledCompaction compaction, CancellationToken cancellation)
    {
        try
        {
            cancellation.ThrowIfCancellationRequested();
            compaction.Hash(cancellation);
        }
        catch (OperationCanceledException)
        {
            // The corruption check compares only the hashes that a member has.
        }
        catch (BackendDamagedException damage)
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
