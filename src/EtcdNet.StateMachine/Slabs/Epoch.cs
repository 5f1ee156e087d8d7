namespace EtcdNet.StateMachine.Slabs;

/// <summary>A version of the trees of a <see cref="PagePool"/>. Its pages stay intact while it has readers.</summary>
internal class Epoch(PagePool pool)
{
    private int _readers;

    public PagePool Pool { get; } = pool;

    /// <summary>The number of the epoch. None of its pages was created in a later one.</summary>
    public long Number { get; set; } = pool.CurrentEpoch;

    public bool HasReaders => Volatile.Read(ref _readers) > 0;

    /// <summary>The retired pages and long keys that wait for this epoch's readers. Writer thread only.</summary>
    public List<int>? Retained { get; set; }

    /// <summary>The size of <see cref="Retained"/>. Writer thread only.</summary>
    public long RetainedBytes { get; set; }

    /// <summary>Returns a page of this epoch.</summary>
    /// <exception cref="InvariantException">The page was freed or reused.</exception>
    public Page this[int number]
    {
        get
        {
            Page page = Pool[number];
            Invariant.Check(page.Birth <= Number);
            return page;
        }
    }

    /// <summary>Registers a reader, which must then check that the epoch is still the published one.</summary>
    public void Enter() => Interlocked.Increment(ref _readers);

    public void Leave() => Interlocked.Decrement(ref _readers);
}
