using System.Numerics;
using System.Runtime.CompilerServices;

namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>Decides whether to leave out a version of a key that has older versions or is deleted.</summary>
internal delegate bool VersionFilter(in KeyHistory item, in KeyVersion version);

/// <summary>
/// Lists the records of a key range in revision order, a limited number at a time. The index is in key order, so each
/// window takes a scan of the range. The capacity must therefore grow with the store, which limits the number of
/// scans. A deletion is also in key order, and all of its windows together take only a few scans. Not thread-safe.
/// </summary>
/// <param name="range">The keys.</param>
/// <param name="limit">The position before which the last window ends.</param>
/// <param name="capacity">The most rows, at least 2. A window that is not the last one has at least half.</param>
internal sealed class RevisionWindow(KeyRange range, Revision limit, int capacity)
{
    // A key can have millions of versions, and an epoch must be held only briefly.
    private const int VersionsPerStep = 4096;

    private const int RadixBits = 8;
    private const int RadixRowsMin = 24;

    private Row[] _rows = [];
    private int _generation;

    // The keys before this one have no version in this window or in a later one.
    private byte[]? _firstKey;

    public static int RowBytes => Unsafe.SizeOf<Row>();

    /// <summary>The number of rows to allocate at first.</summary>
    public int InitialRows { get; init; } = 32;

    public VersionFilter? IsSkipped { get; init; }

    /// <summary>The window has the records from this position until before <see cref="End"/>.</summary>
    public Revision Start { get; private set; }

    public Revision End { get; private set; }

    public int Count { get; private set; }

    /// <summary>Whether another window may follow.</summary>
    public bool HasMore => End < limit;

    public long Bytes => (long)_rows.Length * RowBytes;

    public RecordLocation this[int row] => new(_rows[row].Revision, _rows[row].Address, _rows[row].Size, _generation);

    public bool IsTombstone(int row) => _rows[row].IsTombstone;

    /// <summary>Makes the window an empty one at a position.</summary>
    public void Reset(Revision position) => (Count, Start, End, _firstKey) = (0, position, position, null);

    /// <summary>Replaces the rows with the oldest records from a position that is not before the start.</summary>
    public void Fill(IndexReader index, Revision start)
    {
        Invariant.Check(start >= Start);
        KeyRange rest = _firstKey is null ? range : range.From(_firstKey);
        (Count, Start, End, _firstKey) = (0, start, limit, null);
        if (_rows.Length == 0)
            _rows = new Row[Math.Min(InitialRows, capacity)];
        // The scan can end early if the window has every position of a part of one main revision.
        for (Revision from = start; (Start.Main != End.Main || Count < End.Sub - Start.Sub)
            && Scan(index, ref rest, ref from);)
        {
            if (Count == _rows.Length)
                MakeRoom();
        }
        Sort(_rows.AsSpan(0, Count));
    }

    // Returns true if it has paused. The arguments then are the key and its version at which to continue.
    private bool Scan(IndexReader index, ref KeyRange rest, ref Revision from)
    {
        int versionsLeft = VersionsPerStep;
        foreach (KeyHistory item in index.Keys(rest))
        {
            Revision first = from != Start && item.HasKey(rest.Start.Span) ? from : Start;
            from = Start;
            bool isOnly = item.TryGetOnly(out KeyVersion newest);
            if (newest.Revision < first)
                continue;
            if (_firstKey is null && item.From(Start).TryRead(out KeyVersion oldest) && oldest.Revision < limit)
                _firstKey = item.KeyToArray();
            if (isOnly && newest.Revision >= End)
                continue;
            if (isOnly && Count < _rows.Length)
            {
                Add(newest);
            }
            else if (AddVersions(item, first, ref versionsLeft) is { } next)
            {
                (rest, from) = (range.From(item.KeyToArray()), next);
                return true;
            }
        }
        return false;
    }

    // Returns the version at which it has paused, if any.
    private Revision? AddVersions(in KeyHistory item, Revision from, ref int versionsLeft)
    {
        VersionCursor versions = item.From(from);
        while (versions.TryRead(out KeyVersion version) && version.Revision < End)
        {
            if (Count == _rows.Length || versionsLeft-- == 0)
                return version.Revision;
            if (IsSkipped?.Invoke(item, version) != true)
                Add(version);
        }
        return null;
    }

    private void Add(in KeyVersion version) => (_rows[Count++], _generation) = (new Row(version), version.Generation);

    private void MakeRoom()
    {
        if (Count < capacity)
        {
            Array.Resize(ref _rows, (int)Math.Min(capacity, 2L * Count));
            return;
        }
        // Leave the newer half to a later window.
        Sort(_rows);
        Count /= 2;
        End = _rows[Count].Revision;
    }

    /// <summary>
    /// A radix sort in place, by the highest bits that differ. Revisions are dense, so it needs only two or three
    /// passes, and avoids the mispredicted branches of comparisons.
    /// </summary>
    private static void Sort(Span<Row> rows)
    {
        (ulong mains, ulong subs) = (0, 0);
        foreach (ref readonly Row row in rows)
        {
            mains |= row.Part(isMain: true) ^ rows[0].Part(isMain: true);
            subs |= row.Part(isMain: false) ^ rows[0].Part(isMain: false);
        }
        if (rows.Length < RadixRowsMin || (mains | subs) == 0)
        {
            rows.Sort(default(NaturalOrder<Row>));
            return;
        }
        bool byMain = mains != 0;
        int differing = 1 + BitOperations.Log2(byMain ? mains : subs);
        int bits = Math.Min(Math.Min(differing, RadixBits), 1 + BitOperations.Log2((uint)rows.Length));
        Span<int> ends = stackalloc int[1 << bits];
        Distribute(rows, byMain, differing - bits, ends);
        for (int bucket = 0, start = 0; bucket < ends.Length; start = ends[bucket++])
        {
            if (ends[bucket] - start > 1)
                Sort(rows[start..ends[bucket]]);
        }
    }

    // Moves each row into the bucket of its digit, and stores where each bucket ends.
    private static void Distribute(Span<Row> rows, bool byMain, int shift, Span<int> ends)
    {
        Span<int> next = stackalloc int[ends.Length];
        int mask = ends.Length - 1;
        ends.Clear();
        foreach (ref readonly Row row in rows)
            ends[(int)(row.Part(byMain) >> shift) & mask]++;
        for (int bucket = 0, start = 0; bucket < ends.Length; start = ends[bucket++])
            (next[bucket], ends[bucket]) = (start, start + ends[bucket]);
        for (int bucket = 0; bucket < ends.Length; bucket++)
        {
            while (next[bucket] < ends[bucket])
            {
                ref Row row = ref rows[next[bucket]];
                ref Row place = ref rows[next[(int)(row.Part(byMain) >> shift) & mask]++];
                (row, place) = (place, row);
            }
        }
    }

    /// <summary>A record's location and tombstone flag, packed into 24 bytes.</summary>
    private readonly struct Row(in KeyVersion version) : IComparable<Row>
    {
        private readonly long _main = version.Main;
        private readonly int _subAndTombstone = (version.Sub << 1) | (version.IsTombstone ? 1 : 0);

        public int Size { get; } = version.Size;

        public long Address { get; } = version.Address;

        public Revision Revision => new(_main, _subAndTombstone >> 1);

        public bool IsTombstone => (_subAndTombstone & 1) != 0;

        public ulong Part(bool isMain) => isMain ? (ulong)_main : (uint)_subAndTombstone >> 1;

        public int CompareTo(Row other) =>
            _main != other._main ? _main.CompareTo(other._main) : _subAndTombstone.CompareTo(other._subAndTombstone);
    }
}
