namespace EtcdNet.StateMachine.Mvcc;

/// <summary>
/// Tracks long-running reads. The compactor does not start to remove records while any read is pinned below the compact
/// revision. Once it has started, it ignores new pins: those reads already see the compaction, so they do not need the
/// records that it removes. Pinned reads therefore stay consistent, and later reads do not delay the compactor.
/// Thread-safe.
/// </summary>
public sealed class ReadPins
{
    private readonly Lock _gate = new();
    private readonly HashSet<Pin> _pins = [];
    private long _oldest = long.MaxValue;

    /// <summary>The oldest pinned revision, or <see cref="long.MaxValue"/> if nothing is pinned.</summary>
    public long Oldest => Volatile.Read(ref _oldest);

    /// <summary>The number of pinned reads.</summary>
    public int Count
    {
        get
        {
            lock (_gate)
                return _pins.Count;
        }
    }

    /// <summary>
    /// Adds a pin on all revisions. Call it before taking the view, and narrow the pin once the revision is known.
    /// </summary>
    internal Pin Add()
    {
        var pin = new Pin(this);
        lock (_gate)
        {
            _pins.Add(pin);
            UpdateUnderLock();
        }
        return pin;
    }

    private void UpdateUnderLock()
    {
        long oldest = long.MaxValue;
        foreach (Pin pin in _pins)
            oldest = Math.Min(oldest, pin.Revision);
        Volatile.Write(ref _oldest, oldest);
    }

    /// <summary>The pin of one read.</summary>
    internal sealed class Pin(ReadPins owner) : IDisposable
    {
        private bool _released;

        /// <summary>The pinned revision; 0 until it is known.</summary>
        public long Revision { get; private set; }

        /// <summary>True once the pin is released, after which compaction may remove the data.</summary>
        public bool IsReleased => Volatile.Read(ref _released);

        /// <summary>Narrows the pin to this revision and later ones.</summary>
        public void Settle(long revision)
        {
            lock (owner._gate)
            {
                Revision = revision;
                owner.UpdateUnderLock();
            }
        }

        public void Dispose()
        {
            Volatile.Write(ref _released, true);
            lock (owner._gate)
            {
                if (owner._pins.Remove(this))
                    owner.UpdateUnderLock();
            }
        }
    }
}
