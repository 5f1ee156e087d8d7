using EtcdNet.Protocol.Etcdnetpb;
using Google.Protobuf;

namespace EtcdNet.StateMachine.Usage;

/// <summary>
/// Adds up keys by prefix in bounded memory. Keys must arrive in ascending order, so a group is complete as soon as a
/// key lacks its prefix, and the largest groups are exact. It refers to the keys instead of copying them.
/// </summary>
public sealed class UsageAccumulator
{
    /// <summary>The largest supported depth.</summary>
    public const int DepthMax = 16;

    /// <summary>The largest supported length of the lists of keys.</summary>
    public const int TopMax = 100;

    /// <summary>The number of groups that a response lists.</summary>
    public const int GroupsMax = 1000;

    /// <summary>Keys and prefixes in a response are truncated to this many bytes.</summary>
    public const int NameBytesMax = 1024;

    private const int DefaultTop = 10;

    private readonly int _prefixLength;
    private readonly int _depth;
    private readonly Row _total;
    private readonly Row _other = new();
    private readonly Ranking _groups = new(GroupsMax);
    private readonly Ranking _largest;
    private readonly Ranking _mostWritten;

    // The incomplete groups. The name of each is a prefix of the name of the next.
    private readonly List<Row> _open = [];

    /// <summary>Starts with no keys. A depth or list length that is out of range is clamped.</summary>
    public UsageAccumulator(UsageRequest request)
    {
        _prefixLength = request.Prefix.Length;
        _depth = Math.Clamp(request.Depth, 1, DepthMax);
        _total = new Row { Name = request.Prefix.Memory };
        int top = request.Top > 0 ? Math.Min(request.Top, TopMax) : DefaultTop;
        _largest = new Ranking(top);
        _mostWritten = new Ranking(top);
    }

    /// <summary>Runs a scan, and repeats it at greater depths if the request asks to descend.</summary>
    /// <param name="request">The request.</param>
    /// <param name="scan">Adds all keys to an accumulator and finishes it.</param>
    public static UsageResponse Compute(UsageRequest request, Func<UsageAccumulator, UsageResponse> scan)
    {
        for (UsageRequest level = request.Clone(); ;)
        {
            var accumulator = new UsageAccumulator(level);
            UsageResponse usage = scan(accumulator);
            // Keys outside the only folder, such as Kubernetes' compact_rev_key, do not stop the descent.
            if (!request.Descend || accumulator._depth == DepthMax || usage.Groups is not [var largest, ..]
                || !accumulator.IsFolder(largest) || usage.Groups.Count(accumulator.IsFolder) > 1)
                return usage;
            level.Depth = accumulator._depth + 1;
        }
    }

    /// <summary>Returns the size of a deletion, which is an encoded KeyValue with only a key.</summary>
    public static int SizeOfDeletion(int keyLength) => 1 + CodedOutputStream.ComputeLengthSize(keyLength) + keyLength;

    /// <summary>Adds a key that has the requested prefix and is greater than all earlier keys.</summary>
    /// <param name="key">The key, which must not be modified afterwards.</param>
    /// <param name="liveBytes">The size of the current version; 0 if the key is deleted.</param>
    /// <param name="historyBytes">The size of the other retained versions.</param>
    /// <param name="writes">The version number of the current version.</param>
    public void Add(ReadOnlyMemory<byte> key, long liveBytes, long historyBytes, long writes)
    {
        if (liveBytes == 0 && historyBytes == 0)
            return;
        while (_open.Count > 0 && !key.Span.StartsWith(_open[^1].Name.Span))
            CloseGroup();
        int length = GroupLength(key.Span);
        if (_open.Count == 0 || _open[^1].Name.Length != length)
            _open.Add(new Row { Name = key[..length] });
        int keys = liveBytes > 0 ? 1 : 0;
        _open[^1].Add(keys, liveBytes, historyBytes);
        _total.Add(keys, liveBytes, historyBytes);
        if (keys == 0)
            return;
        if (_largest.Accepts(liveBytes))
            _largest.Add(new Row { Name = key, LiveBytes = liveBytes, Writes = writes, Score = liveBytes });
        if (_mostWritten.Accepts(writes))
            _mostWritten.Add(new Row { Name = key, LiveBytes = liveBytes, Writes = writes, Score = writes });
    }

    /// <summary>Returns the result. Call it once, after the last key.</summary>
    public UsageResponse Finish(long revision)
    {
        while (_open.Count > 0)
            CloseGroup();
        var response = new UsageResponse { Revision = revision, Total = _total.ToGroup() };
        if (_other.LiveBytes + _other.HistoryBytes > 0)
            response.Other = _other.ToGroup();
        foreach (Row row in _groups.Drain())
            response.Groups.Add(row.ToGroup());
        foreach (Row row in _largest.Drain())
            response.Largest.Add(row.ToKey());
        foreach (Row row in _mostWritten.Drain())
            response.MostWritten.Add(row.ToKey());
        return response;
    }

    private bool IsFolder(UsageGroup group) =>
        !group.IsTruncated && group.Prefix.Span[_prefixLength..].Count((byte)'/') == _depth;

    private int GroupLength(ReadOnlySpan<byte> key)
    {
        int length = _prefixLength;
        for (int level = 0; level < _depth; level++)
        {
            int slash = key[length..].IndexOf((byte)'/');
            if (slash < 0)
                break;
            length += slash + 1;
        }
        return length;
    }

    private void CloseGroup()
    {
        Row group = _open[^1];
        _open.RemoveAt(_open.Count - 1);
        group.Score = group.LiveBytes + group.HistoryBytes;
        if (_groups.Add(group) is { } dropped)
            _other.Add(dropped.Keys, dropped.LiveBytes, dropped.HistoryBytes);
    }

    /// <summary>The totals of a group or a key.</summary>
    private sealed class Row
    {
        public ReadOnlyMemory<byte> Name { get; init; }

        public long Keys { get; private set; }

        public long LiveBytes { get; set; }

        public long HistoryBytes { get; private set; }

        public long Writes { get; init; }

        public long Score { get; set; }

        private ByteString ShortName => ByteString.CopyFrom(Name.Span[..Math.Min(Name.Length, NameBytesMax)]);

        public void Add(long keys, long liveBytes, long historyBytes)
        {
            Keys += keys;
            LiveBytes += liveBytes;
            HistoryBytes += historyBytes;
        }

        public UsageGroup ToGroup() => new()
        {
            Prefix = ShortName, Keys = Keys, LiveBytes = LiveBytes, HistoryBytes = HistoryBytes,
            IsTruncated = Name.Length > NameBytesMax,
        };

        public KeyUsage ToKey() =>
            new() { Key = ShortName, Bytes = LiveBytes, Writes = Writes, IsTruncated = Name.Length > NameBytesMax };
    }

    /// <summary>Keeps the rows with the highest scores. Of rows with equal scores, the lower name wins.</summary>
    private sealed class Ranking(int capacity)
    {
        private readonly PriorityQueue<Row, Row> _lowestFirst = new(Comparer<Row>.Create(static (a, b) =>
            a.Score != b.Score ? a.Score.CompareTo(b.Score) : b.Name.Span.SequenceCompareTo(a.Name.Span)));

        /// <summary>Returns true if a row with this score and a name above all earlier names would be kept.</summary>
        public bool Accepts(long score) => _lowestFirst.Count < capacity || score > _lowestFirst.Peek().Score;

        /// <summary>Adds a row, and returns the row that no longer fits, if any.</summary>
        public Row? Add(Row row)
        {
            if (_lowestFirst.Count == capacity)
                return _lowestFirst.EnqueueDequeue(row, row);
            _lowestFirst.Enqueue(row, row);
            return null;
        }

        /// <summary>Removes all rows and returns them, highest first.</summary>
        public Row[] Drain()
        {
            var rows = new Row[_lowestFirst.Count];
            for (int i = rows.Length - 1; i >= 0; i--)
                rows[i] = _lowestFirst.Dequeue();
            return rows;
        }
    }
}
