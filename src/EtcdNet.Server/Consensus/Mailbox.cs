using System.Runtime.ExceptionServices;

namespace EtcdNet.Server.Consensus;

/// <summary>
/// Hands work from many threads to one. Everything that waits is taken in one go, so the cost of a wake-up is shared
/// by the whole batch; a post to a consumer that is awake costs a short lock and nothing else. Work that can wait for
/// the consumer's next turn says so (<see cref="Urgency"/>), since a wake-up costs more than most work does.
/// </summary>
/// <remarks>
/// The box also says whose turn it is, and there is one turn at a time. It is the consumer's from the moment when <see cref="Wait"/> returns
/// until it is called again. While the consumer sleeps in there another thread may have a turn in its place (<see cref="TryStandIn"/>), if
/// nobody has decided to wake it. Each turn begins and ends under the lock, so that it sees everything that the one before has done.
/// No wake-up is lost: what is posted during a stand-in's turn is judged when that ends, under the same lock, and a consumer that wakes up
/// meanwhile says so there and is woken then.
/// </remarks>
public sealed class Mailbox<T>
{
    private readonly Lock _gate = new();
    private readonly ThreadParking _parking = ThreadParking.Create();
    private List<T> _incoming = [];
    private Urgency _urgency;
    private Urgency _wakesAt;
    private bool _consumerWaits;
    private bool _isStoodInFor;
    private bool _closed;
    private ExceptionDispatchInfo? _failure;

    /// <summary>The thread whose posts wake nobody, since it will look after them itself; null for none. Set before anything is posted.</summary>
    internal StandInThread? StandIn { get; set; }

    /// <summary>Whether nothing waits at this moment.</summary>
    internal bool IsEmpty
    {
        get
        {
            lock (_gate)
                return _incoming.Count == 0;
        }
    }

    /// <summary>Adds one item. False after <see cref="Close"/>: the item was not taken.</summary>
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

    /// <summary>As <see cref="PostQuietly(T, Urgency, out bool)"/>, for several items that stay together.</summary>
    internal bool PostQuietly(List<T> items, Urgency urgency, out bool wouldWake)
    {
        wouldWake = false;
        lock (_gate)
        {
            if (_closed)
                return false;
            _incoming.AddRange(items);
            if (urgency > _urgency)
                _urgency = urgency;
            wouldWake = IsWakeDue;
            return true;
        }
    }

    /// <summary>As <see cref="Post(T, Urgency)"/>, but leaves it to the caller to do something about a consumer that would have been woken.</summary>
    internal bool PostQuietly(T item, Urgency urgency, out bool wouldWake)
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
    /// Swaps the waiting items into <paramref name="batch"/>, which is cleared first and becomes the next buffer.
    /// Consumer only. False when nothing waits.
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
    /// Waits until something of that urgency is there, the time is over, or the box is closed. Consumer only. False when
    /// closed and empty.
    /// </summary>
    /// <remarks>What a stand-in's turn has thrown is thrown here: it is the consumer who fails.</remarks>
    public bool Wait(TimeSpan timeout, Urgency wakesAt = Urgency.Soon)
    {
        for (bool slept = false; ; slept = true)
        {
            bool hasTurn;
            lock (_gate)
            {
                _failure?.Throw();
                _consumerWaits = false;
                hasTurn = !_isStoodInFor;
                if (hasTurn)
                {
                    _wakesAt = wakesAt;
                    // A sleep may end for nothing; only one without an end has to go on then.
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
    /// Does one turn of a consumer that sleeps although something waits for which it would be woken. Too much for a stand-in wakes it instead.
    /// </summary>
    /// <param name="batch">The consumer's, as in <see cref="TryTakeAll"/>.</param>
    /// <param name="isLittle">Whether a stand-in may do this. Called under the lock.</param>
    /// <param name="turn">Does it; gives what is worth waking the consumer for from then on, <see cref="Urgency.Lazy"/> to wake it right away.</param>
    /// <param name="urgency">What that which waits is worth by now.</param>
    internal StandInTurn TryStandIn(ref List<T> batch, Func<List<T>, bool> isLittle, Func<Urgency> turn, Urgency urgency = Urgency.Lazy)
    {
        bool isMine;
        lock (_gate)
        {
            if (_incoming.Count > 0 && urgency > _urgency)
                _urgency = urgency;
            if (!IsWakeDue)
                return StandInTurn.NoNeed;
            isMine = _isStoodInFor = !_closed && isLittle(_incoming);
            if (isMine)
            {
                batch.Clear();
                (batch, _incoming) = (_incoming, batch);
                _urgency = Urgency.Lazy;
            }
        }
        if (!isMine)
        {
            WakeWhenDue();
            return StandInTurn.TooMuch;
        }
        try
        {
            EndStandIn(turn(), null);
            return StandInTurn.Done;
        }
        catch (Exception error)
        {
            EndStandIn(Urgency.Lazy, ExceptionDispatchInfo.Capture(error));
            return StandInTurn.NoNeed;
        }
    }

    /// <summary>Wakes the consumer for what was posted quietly. False when there was no need.</summary>
    internal bool WakeWhenDue()
    {
        bool wakes;
        lock (_gate)
        {
            wakes = IsWakeDue;
            _consumerWaits &= !wakes;
        }
        if (wakes)
            _parking.Unpark();
        return wakes;
    }

    /// <summary>Wakes the consumer for what was posted with less urgency; nothing happens when nothing waits.</summary>
    public void Wake()
    {
        bool wakes;
        lock (_gate)
            wakes = _incoming.Count > 0 && WakesConsumer(Urgency.Now);
        if (wakes)
            _parking.Unpark();
    }

    /// <summary>Refuses further items and wakes the consumer, which still gets what waits.</summary>
    public void Close()
    {
        lock (_gate)
            _closed = true;
        _parking.Unpark();
    }

    /// <summary>The consumer sleeps, nobody has its turn or is about to wake it, and something waits that is worth that.</summary>
    private bool IsWakeDue => _consumerWaits && !_isStoodInFor && _urgency >= _wakesAt;

    private void EndStandIn(Urgency wakesAt, ExceptionDispatchInfo? failure)
    {
        bool wakes;
        lock (_gate)
        {
            _isStoodInFor = false;
            _failure = failure;
            _wakesAt = wakesAt;
            // One that does not wait any more has woken up meanwhile, and sleeps until it gets its turn.
            wakes = !_consumerWaits || _closed || _urgency >= wakesAt;
            _consumerWaits &= !wakes;
        }
        if (wakes)
            _parking.Unpark();
    }

    /// <summary>Whether the poster has to unpark the consumer, which it does without the lock: the consumer would only run into it.</summary>
    private bool WakesConsumer(Urgency urgency)
    {
        if (urgency > _urgency)
            _urgency = urgency;
        if (!_consumerWaits || _isStoodInFor || urgency < _wakesAt || StandIn is { IsHere: true })
            return false;
        _consumerWaits = false;
        return true;
    }
}

/// <summary>What a post is worth to its consumer.</summary>
public enum Urgency
{
    /// <summary>It is enough when the consumer finds it the next time that it is awake for something else.</summary>
    Lazy,

    /// <summary>Wakes a consumer that has nothing else in sight.</summary>
    Soon,

    /// <summary>Wakes the consumer.</summary>
    Now,
}

/// <summary>What became of a turn that a stand-in wanted to have.</summary>
internal enum StandInTurn
{
    /// <summary>Nothing waits, the consumer does it itself, or it has failed.</summary>
    NoNeed,

    /// <summary>More waits than a stand-in may do; the consumer was woken for it.</summary>
    TooMuch,

    /// <summary>Everything that waited is done.</summary>
    Done,
}
