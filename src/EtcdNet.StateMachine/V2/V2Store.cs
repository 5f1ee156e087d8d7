using System.Buffers;
using System.Text.Json;
using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.StateMachine.V2;

/// <summary>
/// The store of the v2 API, with the behavior of etcd 3.5. It holds keys below <c>/1</c> and users and roles below
/// <c>/2</c>. Membership data below <c>/0</c> is not held; writes to it only advance the index.
/// </summary>
/// <remarks>The store is deterministic and thread-safe. Callers share its results and must not modify them.</remarks>
public sealed partial class V2Store
{
    private const string AuthSwitch = "/2/enabled";

    // Room for the JSON around the nodes and events, and for the space that the writer requests in advance.
    private const int SaveSlackBytes = 32 << 10;

    private readonly Lock _lock = new();
    private readonly WatchRegistry _watches = new();

    // Local reads are counted separately and not saved, so that all members save the same bytes.
    private readonly StoreStatistics _localReads = new();

    private NodeTree _tree;
    private EventHistory _history;
    private StoreStatistics _statistics;
    private long _size;
    private long _sizeWithHistory;
    private long _nonRecursiveReads;
    private long _recursiveReads;
    private long _watchRequests;

    /// <summary>Creates an empty store at index 0.</summary>
    public V2Store()
        : this(new NodeTree(), new EventHistory(0), new StoreStatistics())
    {
    }

    private V2Store(NodeTree tree, EventHistory history, StoreStatistics statistics)
    {
        _tree = tree;
        _history = history;
        _statistics = statistics;
        TrimAndPublishSize();
    }

    /// <summary>Whether the TTL of a directory can be updated. etcd 3.4 allows that; 3.5 fails the request.</summary>
    public bool UpdatesDirectories { get; set; }

    /// <summary>
    /// Returns a further limit on the size of the event history in JSON. It may differ between members, because only
    /// local watches read the history.
    /// </summary>
    public Func<long> HistoryLimit { get; set; } = static () => EventHistory.BytesMax;

    /// <summary>The index of the latest write.</summary>
    public ulong Index
    {
        get
        {
            lock (_lock)
                return _history.LastIndex;
        }
    }

    /// <summary>An upper bound of the size of the nodes in JSON, including escapes but not the history.</summary>
    /// <remarks>Lock-free, so that the quota check of a v3 write does not wait for a save or a listing.</remarks>
    public long SizeInBytes => Volatile.Read(ref _size);

    /// <summary>An upper bound of the size of the nodes and the event history in JSON.</summary>
    /// <remarks>Lock-free, so that the WAL writer's disk space check does not wait for a save or a listing.</remarks>
    public long SizeWithHistoryInBytes => Volatile.Read(ref _sizeWithHistory);

    /// <summary>The earliest expiration time in Unix nanoseconds, or 0 if no node expires.</summary>
    public long NextExpiration
    {
        get
        {
            lock (_lock)
                return _tree.NextToExpire?.Expiration ?? 0;
        }
    }

    /// <summary>Whether the store contains any key or directory that was created by a request.</summary>
    public bool HasData
    {
        get
        {
            lock (_lock)
                return _tree.HasData;
        }
    }

    /// <summary>
    /// Whether a key, user or role exists, or authentication is enabled. Unlike <see cref="HasData"/>, it ignores what
    /// deleting all of them leaves behind: empty directories and the record that authentication is disabled.
    /// </summary>
    public bool HasUserData
    {
        get
        {
            var pending = new Stack<StoreNode>();
            lock (_lock)
            {
                pending.Push(_tree.Root);
                while (pending.TryPop(out StoreNode? directory))
                {
                    foreach (StoreNode child in directory.Children!.Values)
                    {
                        if (child.IsDirectory)
                            pending.Push(child);
                        else if (child is not { Path: AuthSwitch, Value: "false" })
                            return true;
                    }
                }
            }
            return false;
        }
    }

    /// <summary>The number of open watches.</summary>
    public int WatcherCount
    {
        get
        {
            lock (_lock)
                return _watches.OpenCount;
        }
    }

    /// <summary>The number of non-recursive reads since this process started.</summary>
    public long NonRecursiveReadTotal => Volatile.Read(ref _nonRecursiveReads);

    /// <summary>The number of recursive reads since this process started.</summary>
    public long RecursiveReadTotal => Volatile.Read(ref _recursiveReads);

    /// <summary>The number of watch requests since this process started.</summary>
    public long WatchRequestTotal => Volatile.Read(ref _watchRequests);

    /// <summary>Loads snapshot JSON that etcd or EtcdNet wrote. Empty input yields an empty store.</summary>
    /// <exception cref="InvalidDataException">The JSON is corrupt.</exception>
    public static V2Store Load(ReadOnlyMemory<byte> json)
    {
        if (json.IsEmpty)
            return new V2Store();
        (NodeTree tree, EventHistory history, StoreStatistics statistics) = StoreJsonReader.Read(json.Span);
        return new V2Store(tree, history, statistics);
    }

    /// <summary>Returns the store as etcd's snapshot JSON, without the membership.</summary>
    public byte[] Save() => SaveToBuffer().ToArray();

    /// <summary>Like <see cref="Save()"/>, but allocates only one buffer, which can be larger than the JSON.</summary>
    public ReadOnlyMemory<byte> SaveToBuffer()
    {
        int capacity = (int)Math.Min(SizeWithHistoryInBytes + SaveSlackBytes, Array.MaxLength);
        var buffer = LargeObjects.Create(capacity, capacity, static count => new ArrayBufferWriter<byte>(count));
        using (var json = new Utf8JsonWriter(buffer, StoreJsonWriter.Options))
            Save(json, null);
        return buffer.WrittenMemory;
    }

    /// <summary>Writes the store as etcd's snapshot JSON. The callback writes the node <c>/0</c>.</summary>
    public void Save(Utf8JsonWriter json, Action<Utf8JsonWriter>? writeMembership)
    {
        lock (_lock)
            StoreJsonWriter.Write(json, _tree, _history, _statistics, writeMembership);
    }

    /// <summary>Takes over the contents of a store, which must not be used afterwards. Closes all watches.</summary>
    public void Adopt(V2Store other)
    {
        lock (_lock)
        {
            _tree = other._tree;
            _history = other._history;
            _statistics = other._statistics;
            TrimAndPublishSize();
            _watches.CloseAll();
        }
    }

    /// <summary>
    /// Accounts for writes to the membership data, which etcd keeps in its v2 store and this store does not. Each write
    /// advances the index and takes a slot in the event history.
    /// </summary>
    public void CountMembershipWrites(uint count)
    {
        lock (_lock)
        {
            _history.AddMembershipWrites(count);
            TrimAndPublishSize();
        }
    }

    /// <summary>Sets the index and clears the history. Closes all watches, which refer to the previous index.</summary>
    public void ResetIndex(ulong index)
    {
        lock (_lock)
        {
            _history = new EventHistory(index);
            TrimAndPublishSize();
            _watches.CloseAll();
        }
    }

    /// <summary>Reads a key or lists a directory.</summary>
    /// <remarks>Listings are always sorted, since their order is unspecified if a client does not ask for it.</remarks>
    public V2Result Get(string path, bool recursive)
    {
        lock (_lock)
            return Read(path, recursive, _localReads);
    }

    /// <summary>Returns whether <see cref="Get"/> would list more than a number of nodes. It stops there.</summary>
    public bool ListsMoreThan(string path, bool recursive, int nodes)
    {
        path = StorePath.Clean(path);
        lock (_lock)
            return _tree.FindClosest(path) is var node && node.Path == path && Subtract(node, recursive, nodes) < 0;

        static int Subtract(StoreNode node, bool recursive, int left)
        {
            if (node.Children is not { } children)
                return left;
            left -= children.Count;
            foreach (StoreNode child in children.Values)
            {
                if (!recursive || left < 0)
                    break;
                left = Subtract(child, recursive, left);
            }
            return left;
        }
    }

    /// <summary>Returns the length of a key's value, or 0 if there is none. It does not count as a read.</summary>
    public int ValueLength(string path)
    {
        path = StorePath.Clean(path);
        lock (_lock)
            return _tree.FindClosest(path) is var node && node.Path == path ? node.Value.Length : 0;
    }

    /// <summary>Returns whether a key exists and the store would not grow if it had the given value.</summary>
    public bool FitsInPlace(string path, string value)
    {
        path = StorePath.Clean(path);
        long size = JsonSize.Of(value);
        lock (_lock)
            return _tree.FindClosest(path) is var node && node.Path == path && size <= JsonSize.Of(node.Value);
    }

    /// <summary>Waits for changes at or after an index. Index 0 stands for the next write.</summary>
    /// <remarks>For <paramref name="tryHold"/>, see <see cref="V2Watch.TryHold"/>.</remarks>
    public V2Watch Watch(string path, bool recursive, bool stream, ulong sinceIndex, Func<long, bool>? tryHold)
    {
        path = StorePath.Clean(path);
        lock (_lock)
        {
            _watchRequests++;
            ulong since = sinceIndex == 0 ? NextIndex : sinceIndex;
            var watch = new V2Watch(this, path, stream, _history.LastIndex)
            {
                IsRecursive = recursive,
                SinceIndex = since,
                TryHold = tryHold,
            };
            if (since < _history.FirstIndex)
            {
                string cause = $"the requested history has been cleared [{_history.FirstIndex}/{since}]";
                watch.Error = new V2Error { Code = V2ErrorCodes.EventIndexCleared, Cause = cause };
                watch.Complete();
            }
            else if (_history.Find(path, recursive, since) is { } past)
            {
                _watches.Replay(watch, past);
            }
            else
            {
                _watches.Add(watch);
            }
            return watch;
        }
    }

    /// <summary>Returns the counters of /v2/stats/store in etcd's order.</summary>
    public IReadOnlyList<KeyValuePair<string, ulong>> Statistics()
    {
        var counters = new List<KeyValuePair<string, ulong>>();
        lock (_lock)
        {
            for (int i = 0; i < StoreStatistics.Names.Count; i++)
                counters.Add(new(StoreStatistics.Names[i], _statistics.Values[i] + _localReads.Values[i]));
            counters.Add(new("watchers", (ulong)_watches.Count));
        }
        return counters;
    }

    /// <summary>
    /// Returns the sorted names of the keys, users and roles that have not expired at the given time. Empty
    /// directories do not count, since deleting a key leaves its parents behind.
    /// </summary>
#pragma warning disable RS0030 // The time is an argument; no clock is read.
    public IReadOnlyList<string> UserKeys(DateTimeOffset now)
    {
        Int128 cutoff = (Int128)(now - DateTimeOffset.UnixEpoch).Ticks * TimeSpan.NanosecondsPerTick;
#pragma warning restore RS0030
        var keys = new List<string>();
        var pending = new Stack<StoreNode>();
        lock (_lock)
        {
            pending.Push(_tree.Root);
            while (pending.TryPop(out StoreNode? node))
            {
                if (node.Expiration != 0 && node.Expiration <= cutoff)
                    continue;
                string path = node.Path;
                if (!node.IsDirectory && path != AuthSwitch)
                    keys.Add(StorePath.IsBelow(path, StorePath.Keys) ? path[StorePath.Keys.Length..] : path);
                foreach (StoreNode child in node.SortedChildren())
                    pending.Push(child);
            }
        }
        keys.Sort(StringComparer.Ordinal);
        return keys;
    }

    internal void Unregister(V2Watch watch)
    {
        lock (_lock)
            _watches.Close(watch);
    }

    // Must follow every change to the tree or the history, before the lock is released.
    private void TrimAndPublishSize()
    {
        _history.Trim(HistoryLimit());
        Volatile.Write(ref _size, _tree.SizeInBytes);
        Volatile.Write(ref _sizeWithHistory, _tree.SizeInBytes + _history.SizeInBytes);
    }
}
