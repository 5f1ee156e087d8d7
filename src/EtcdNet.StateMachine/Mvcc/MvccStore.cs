using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Leases;
using EtcdNet.StateMachine.Mvcc.Index;

namespace EtcdNet.StateMachine.Mvcc;

/// <summary>
/// The multi-version key-value store. Only the applier thread writes; any thread reads through <see cref="View"/>
/// without a lock.
/// <para>
/// Readers and the compactor do not wait for each other. A compaction is published in
/// <see cref="ReadView.CompactRevision"/> before anything is pruned, and pruning for revision C does not affect reads
/// at C or later. Each read therefore rechecks the compact revision when it has finished. If its revision is now
/// compacted, it discards the result and fails with Compacted, or retries on a newer view if it asked for the current
/// revision.
/// </para>
/// </summary>
public sealed partial class MvccStore : IHistory
{
    /// <summary>Default of <see cref="ResponseBytesMax"/>.</summary>
    public const long DefaultResponseBytesMax = 1L << 30;

    private readonly IBackend _backend;
    private readonly RecordReader _records;
    private readonly RangeReader _ranges;
    private readonly WriteTxn _txn;
    private ReadView _view;
    private long _rangeTotal;

    /// <summary>Creates an empty store at revision 1.</summary>
    public MvccStore(IBackend backend, LeaseStore leases)
    {
        _backend = backend;
        Leases = leases;
        _records = new RecordReader(backend, this);
        _ranges = new RangeReader(_records);
        Index.Publish();
        _view = new ReadView(Index.Reader, 1, -1, liveKeys: 0);
        _txn = new WriteTxn(this, backend);
    }

    /// <summary>The newest published state. Thread-safe.</summary>
    public ReadView View => Volatile.Read(ref _view);

    /// <inheritdoc/>
    public long CurrentRevision => View.CurrentRevision;

    /// <inheritdoc/>
    public long CompactRevision => Math.Max(0, View.CompactRevision);

    /// <summary>The number of keys at the current revision.</summary>
    public long LiveKeys => View.LiveKeys;

    /// <summary>
    /// The counts that determine the store's memory use. Thread-safe, but the counts are not read atomically.
    /// </summary>
    public StoreFootprint Footprint
    {
        get
        {
            (int leases, long keyBytes, long copyBytes, long listBytes) = Leases.Totals;
            return new StoreFootprint(
                Index.KeyCount, LiveKeys, RecordCount, leases, Index.UsedBytes + keyBytes,
                Math.Max(Index.CopyBytes + copyBytes, listBytes));
        }
    }

    /// <summary>Roughly the memory that keys and leases occupy now, including free index pages. Thread-safe.</summary>
    public long HeapBytes => Index.Pool.AllocatedBytes + Leases.HeapBytes;

    /// <summary>The number of puts since startup.</summary>
    public long PutTotal { get; internal set; }

    /// <summary>The number of keys deleted since startup.</summary>
    public long DeleteTotal { get; internal set; }

    /// <summary>The number of range reads since startup.</summary>
    public long RangeTotal => Interlocked.Read(ref _rangeTotal);

    /// <summary>The number of transactions with more than one operation since startup.</summary>
    public long TxnTotal { get; internal set; }

    /// <summary>The total bytes of keys and values put since startup.</summary>
    public long PutBytesTotal { get; internal set; }

    /// <summary>The long-running reads that the compactor must wait for.</summary>
    public ReadPins Pins { get; } = new();

    /// <summary>
    /// The memory limit for a response that must be built entirely in memory: a transaction, the previous values of a
    /// delete, or a range sorted by value. Members may use different limits.
    /// </summary>
    public long ResponseBytesMax { get; set; } = DefaultResponseBytesMax;

    internal LeaseStore Leases { get; }

    internal KeyIndex Index { get; private set; } = new();

    internal RecordReader Records => _records;

    internal RangeReader Ranges => _ranges;

    /// <summary>Reads a range from the newest state. Thread-safe.</summary>
    /// <exception cref="EtcdException">
    /// FutureRev, Compacted; ResourceExhausted when it cannot be sorted by value within <see cref="ResponseBytesMax"/>.
    /// </exception>
    public RangeResponse Range(RangeRequest request)
    {
        while (true)
        {
            ReadView view = View;
            ResponseBudget? budget = request.SortTarget == RangeRequest.Types.SortTarget.Value ? NewBudget() : null;
            try
            {
                RangeResponse response = Range(request, view, budget);
                return budget is { IsExceeded: true }
                    ? throw budget.Rejection("set a lower limit, sort by another field, or sort in the client")
                    : response;
            }
            catch (EtcdException) when (IsOvertaken(view))
            {
                // The view's revision was compacted during the read. Retry, because a newer view may still satisfy the
                // request.
            }
        }
    }

    /// <summary>Reads a range from the given view. Thread-safe.</summary>
    /// <exception cref="EtcdException">
    /// FutureRev, Compacted (also if the view's own revision has been compacted).
    /// </exception>
    public RangeResponse Range(RangeRequest request, ReadView view) => Range(request, view, budget: null);

    internal RangeResponse Range(RangeRequest request, ReadView view, ResponseBudget? budget)
    {
        CountRange();
        long revision = view.Resolve(request.Revision);
        RangeResponse response;
        try
        {
            response = _ranges.Range(request, view, budget);
        }
        catch (RecordMissingException missing)
        {
            throw Explain(missing, revision);
        }
        ThrowIfCompacted(revision);
        return response;
    }

    /// <summary>
    /// Opens a range on the newest state for reading in chunks. Sorting by value is not supported. Thread-safe.
    /// </summary>
    /// <exception cref="EtcdException">FutureRev, Compacted.</exception>
    public PinnedRange OpenRange(RangeRequest request)
    {
        CountRange();
        return new PinnedRange(this, _records, request);
    }

    /// <summary>Counts the keys in a range in O(log n). It may include part of a transaction in progress.</summary>
    public long CountNow(RangeRequest request) =>
        View.Index.Count(KeyRange.Of(request.Key.Memory, request.RangeEnd.Memory), KeyVersion.MaxRevision);

    /// <summary>
    /// Returns true if the store's compact revision is now above the view's current revision, so that data which the
    /// view needs may have been removed.
    /// </summary>
    public bool IsOvertaken(ReadView view) => view.CurrentRevision < View.CompactRevision;

    /// <summary>
    /// Returns the exception for a missing record: Compacted if the read revision was compacted, and otherwise a
    /// corruption error.
    /// </summary>
    internal Exception Explain(RecordMissingException missing, long revision) =>
        revision < View.CompactRevision
            ? EtcdError.Compacted.ToException()
            : new BackendCorruptedException(missing.Revision, $"it is missing (read at revision {revision})");

    internal void ThrowIfCompacted(long revision)
    {
        if (revision < View.CompactRevision)
            throw EtcdError.Compacted.ToException();
    }

    /// <inheritdoc/>
    public KeyValue? Read(ReadOnlySpan<byte> key, in RecordLocation record) => _records.TryRead(key, record);

    internal ResponseBudget NewBudget() => new(ResponseBytesMax);

    internal void CountRange() => Interlocked.Increment(ref _rangeTotal);
}
