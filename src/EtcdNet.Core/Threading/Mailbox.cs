using System.Runtime.ExceptionServices;

namespace EtcdNet.Core.Threading;

/// <summary>
/// A multi-producer, single-consumer queue. The consumer takes all queued items at once, so a batch shares one wake-up,
/// and posting to an awake consumer costs only a short lock. Each post has an <see cref="Urgency"/>, so that items that
/// can wait do not wake the consumer: a wake-up costs more than most work.
/// </summary>
/// <remarks>
/// The mailbox also ensures that only one thread at a time runs the consumer's stage (the code that processes the
/// items). The consumer owns the stage from the return of <see cref="Wait"/> until it calls that method again. While it
/// sleeps and no wake-up is pending, another thread may run the stage inline (<see cref="TryRunInline"/>). Ownership
/// changes under the lock, so each owner sees the previous owner's writes. No wake-up is lost: at the end of an inline
/// run, the consumer is woken if items posted during the run require it, or if it woke up during the run.
/// </remarks>
public sealed class Mailbox<T>
{
    private readonly Lock _gate = new();
    private readonly ThreadParking _parking = ThreadParking.Create();
    private List<T> _incoming = [];
    private Urgency _urgency;
    private Urgency _wakesAt;
    private bool _consumerWaits;
    private bool _isRunningInline;
    private bool _closed;
    private ExceptionDispatchInfo? _failure;

    /// <summary>Adds an item. Returns false without adding it after <see cref="Close"/>.</summary>
    public bool Post(T item, Urgency urgency = Urgency.Now)
    {
        bool wakes;
        lock (_gate)
        {
            if (_closed)
                return false;
            _incoming.Add(item);
            wakes = WakesConsumer(urgency);
        }
        if (wakes)
            _parking.Unpark();
        return true;
    }

    /// <summary>
    /// Adds an item like <see cref="Post(T, Urgency)"/>, but only reports whether the consumer needs waking. The caller
    /// must then wake it or run its stage inline.
    /// </summary>
    internal bool PostWithoutWake(T item, Urgency urgency, out bool wouldWake)
    {
        wouldWake = false;
        lock (_gate)
        {
            if (_closed)
                return false;
            _incoming.Add(item);
            if (urgency > _urgency)
                _urgency = urgency;
            wouldWake = IsWakeDue;
            return true;
        }
    }

    /// <summary>
    /// Swaps the queued items into <paramref name="batch"/>, whose old list is cleared and reused as the queue. Returns
    /// false if the queue is empty. Consumer only.
    /// </summary>
    public bool TryTakeAll(ref List<T> batch)
    {
        batch.Clear();
        lock (_gate)
        {
            if (_incoming.Count == 0)
                return false;
            (batch, _incoming) = (_incoming, batch);
            _urgency = Urgency.Lazy;
            return true;
        }
    }

    /// <summary>
    /// Waits for an item of the given urgency, the timeout, or closure. Returns false if the mailbox is closed and
    /// empty. Consumer only.
    /// </summary>
    /// <remarks>An exception from an inline run is rethrown here, so that the consumer's thread fails.</remarks>
    public bool Wait(TimeSpan timeout, Urgency wakesAt = Urgency.Soon)
    {
        for (bool slept = false; ; slept = true)
        {
            bool hasTurn;
            lock (_gate)
            {
                _failure?.Throw();
                _consumerWaits = false;
                hasTurn = !_isRunningInline;
                if (hasTurn)
                {
                    _wakesAt = wakesAt;
                    // Wake-ups can be spurious. A wait with a timeout returns after any wake-up, but a wait without a
                    // timeout goes back to sleep.
                    if (_urgency >= wakesAt || _closed || (slept && timeout != Timeout.InfiniteTimeSpan))
                        return _incoming.Count != 0 || !_closed;
                    _consumerWaits = true;
                }
                _parking.Prepare();
            }
            _parking.Park(hasTurn ? timeout : Timeout.InfiniteTimeSpan);
        }
    }

    /// <summary>
    /// Runs the consumer's stage on the calling thread, if the consumer is asleep and due to be woken. If the work is
    /// not suitable for an inline run, wakes the consumer instead. Urgent items that arrive during the run get a second
    /// iteration, but no third, so that the caller returns to its own work.
    /// </summary>
    /// <param name="batch">The consumer's batch list, as in <see cref="TryTakeAll"/>.</param>
    /// <param name="canRunInline">Decides, under the lock, whether the items may be processed inline.</param>
    /// <param name="turn">
    /// Processes the batch and returns the urgency at which to wake the consumer afterwards. <see cref="Urgency.Lazy"/>
    /// wakes it immediately.
    /// </param>
    /// <param name="urgency">Raises the queued items to at least this urgency.</param>
    internal InlineRunResult TryRunInline(ref List<T> batch, Func<List<T>, bool> canRunInline, Func<Urgency> turn, Urgency urgency = Urgency.Lazy)
    {
        bool isMine;
        lock (_gate)
        {
            if (_incoming.Count > 0 && urgency > _urgency)
                _urgency = urgency;
            if (!IsWakeDue)
                return InlineRunResult.Idle;
            isMine = _isRunningInline = TryTakeInline(ref batch, canRunInline);
        }
        if (!isMine)
        {
            WakeWhenDue();
            return InlineRunResult.Declined;
        }
        try
        {
            Urgency wakesAt = turn();
            // A consumer that has woken up in the meantime has work of its own, such as a tick, and goes first.
            lock (_gate)
            {
                isMine = _consumerWaits && wakesAt != Urgency.Lazy && _urgency >= wakesAt
                    && TryTakeInline(ref batch, canRunInline);
            }
            EndInlineRun(isMine ? turn() : wakesAt, null);
            return InlineRunResult.Done;
        }
        catch (Exception error)
        {
            EndInlineRun(Urgency.Lazy, ExceptionDispatchInfo.Capture(error));
            return InlineRunResult.Idle;
        }
    }

    /// <summary>Takes the queued items if they may be processed inline. Requires the lock.</summary>
    private bool TryTakeInline(ref List<T> batch, Func<List<T>, bool> canRunInline)
    {
        if (_closed || !canRunInline(_incoming))
            return false;
        batch.Clear();
        (batch, _incoming) = (_incoming, batch);
        _urgency = Urgency.Lazy;
        return true;
    }

    /// <summary>Wakes the consumer if items that were posted without a wake-up require it.</summary>
    private void WakeWhenDue()
    {
        bool wakes;
        lock (_gate)
        {
            wakes = IsWakeDue;
            _consumerWaits &= !wakes;
        }
        if (wakes)
            _parking.Unpark();
    }

    /// <summary>Wakes the consumer if any item is queued, regardless of its urgency.</summary>
    public void Wake()
    {
        bool wakes;
        lock (_gate)
            wakes = _incoming.Count > 0 && WakesConsumer(Urgency.Now);
        if (wakes)
            _parking.Unpark();
    }

    /// <summary>Rejects further items and wakes the consumer, which still receives the queued ones.</summary>
    public void Close()
    {
        lock (_gate)
            _closed = true;
        _parking.Unpark();
    }

    /// <summary>
    /// Whether the consumer is asleep with urgent work queued, and no thread is running its stage or waking it.
    /// </summary>
    private bool IsWakeDue => _consumerWaits && !_isRunningInline && _urgency >= _wakesAt;

    private void EndInlineRun(Urgency wakesAt, ExceptionDispatchInfo? failure)
    {
        bool wakes;
        lock (_gate)
        {
            _isRunningInline = false;
            _failure = failure;
            _wakesAt = wakesAt;
            // If the consumer is no longer marked as waiting, it woke up during the inline run and parked itself until
            // the run ends, so it must be woken.
            wakes = !_consumerWaits || _closed || _urgency >= wakesAt;
            _consumerWaits &= !wakes;
        }
        if (wakes)
            _parking.Unpark();
    }

    /// <summary>
    /// Returns whether the poster must unpark the consumer. The poster does so after releasing the lock, because the
    /// woken consumer would otherwise block on it.
    /// </summary>
    private bool WakesConsumer(Urgency urgency)
    {
        if (urgency > _urgency)
            _urgency = urgency;
        if (!_consumerWaits || _isRunningInline || urgency < _wakesAt)
            return false;
        _consumerWaits = false;
        return true;
    }
}

/// <summary>Determines whether a posted item wakes the consumer.</summary>
public enum Urgency
{
    /// <summary>The item waits until the consumer wakes up for another reason.</summary>
    Lazy,

    /// <summary>Wakes the consumer, unless it expects another wake-up shortly.</summary>
    Soon,

    /// <summary>Wakes the consumer.</summary>
    Now,
}

/// <summary>The outcome of an attempt to run a stage inline.</summary>
internal enum InlineRunResult
{
    /// <summary>There was no work, the consumer is handling it, or the run threw an exception.</summary>
    Idle,

    /// <summary>The work was not suitable for an inline run, so the consumer was woken.</summary>
    Declined,

    /// <summary>All queued work was processed.</summary>
    Done,
}
