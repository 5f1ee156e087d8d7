using System.Globalization;
using System.Text.Json;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Storage.Bolt;

/// <summary>
/// A model of etcd's v2 store that determines which keys exist after a sequence of requests. Keys are below <c>/1</c>,
/// and v2 users and roles below <c>/2</c>. Membership data below <c>/0</c> only advances the store's index.
/// </summary>
public sealed class EtcdV2Tree
{
    private const string MembershipRoot = "0";
    private const string KeysRoot = "1";
    private const string AuthSwitch = "/2/enabled";

    // etcd treats an earlier expiration time as "never".
    private static readonly DateTimeOffset s_expirationMin = new(2000, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private readonly Node _root = new(null, "") { Children = [] };
    private readonly PriorityQueue<Node, DateTimeOffset> _expirations = new();

    // Conditional requests compare this index, and POST uses it as the name of the new key.
    private ulong _index;

    private EtcdV2Tree()
    {
    }

    /// <summary>Whether the TTL of a directory can be updated. etcd 3.4 allows that; 3.5 fails the request.</summary>
    public bool UpdatesDirectories { get; set; }

    /// <summary>Loads the store of a snapshot file. Empty input yields an empty store.</summary>
    /// <exception cref="InvalidDataException">The store is damaged.</exception>
    public static EtcdV2Tree Load(ReadOnlyMemory<byte> json) => EtcdV2Store.Read(json, static store =>
    {
        var tree = new EtcdV2Tree();
        if (store.TryGetProperty("CurrentIndex", out JsonElement index))
            tree._index = index.GetUInt64();
        tree.Load(tree._root, store.GetProperty("Root"));
        tree._root.Children!.Remove(MembershipRoot);
        return tree;
    }) ?? new EtcdV2Tree();

    /// <summary>Accounts for writes to the membership data.</summary>
    public void CountMembershipWrites(uint count) => _index += count;

    /// <summary>Applies a request. A request that fails in etcd has no effect.</summary>
    public void Apply(Request request)
    {
        string[] path = request.Path.Split('/', StringSplitOptions.RemoveEmptyEntries);
        bool succeeded = (request.Method, path) switch
        {
            ("PUT", [MembershipRoot, ..]) => true,
            ("PUT", [_, _, ..]) => Put(path, request),
            ("POST", [_, ..]) => Create([.. path, (_index + 1).ToString("d20", CultureInfo.InvariantCulture)], request),
            ("DELETE", [_, _, ..]) => Delete(Find(path), request),
            _ => false,
        };
        if (succeeded)
            _index++;
        if (request.Method == "SYNC")
            Expire(FromNanoseconds(request.Time));
    }

    /// <summary>
    /// Returns the sorted names of the keys, users and roles that have not expired at the given time. Empty
    /// directories do not count, since deleting a key leaves its parents behind.
    /// </summary>
    public IReadOnlyList<string> UserKeys(DateTimeOffset now)
    {
        var keys = new List<string>();
        var pending = new Stack<Node>([_root]);
        while (pending.TryPop(out Node? node))
        {
            if (node.Expiration <= now)
                continue;
            if (node.Children is null)
                keys.Add(node.Path());
            foreach (Node child in node.Children?.Values ?? Enumerable.Empty<Node>())
                pending.Push(child);
        }
        return [.. keys.Where(static key => key != AuthSwitch).Select(AsClientsSeeIt).Order(StringComparer.Ordinal)];
    }

    private static string AsClientsSeeIt(string key) =>
        key.StartsWith($"/{KeysRoot}/", StringComparison.Ordinal) ? key[(KeysRoot.Length + 1)..] : key;

    private void Load(Node node, JsonElement json)
    {
        if (json.TryGetProperty("Value", out JsonElement value))
            node.Value = value.GetString() ?? "";
        if (json.TryGetProperty("ModifiedIndex", out JsonElement index))
            node.ModifiedIndex = index.GetUInt64();
        if (json.TryGetProperty("ExpireTime", out JsonElement time) && time.TryGetDateTimeOffset(out var expiration))
            SetExpiration(node, expiration);
        if (!json.TryGetProperty("Children", out JsonElement children) || children.ValueKind != JsonValueKind.Object)
            return;
        node.Children = [];
        foreach (JsonProperty child in children.EnumerateObject())
            Load(node.Add(child.Name), child.Value);
    }

    private bool Put(string[] path, Request request)
    {
        Node? node = Find(path);
        if (request is { HasPrevExist: true, PrevExist: false })
            return node is null && Create(path, request);
        if (IsConditional(request))
            return Matches(node, request) && Update(node!, request);
        if (request.PrevExist)
        {
            bool allowsDirectory = UpdatesDirectories && request.Val.Length == 0;
            return node is not null && (node.Children is null || allowsDirectory) && Update(node, request);
        }
        if (request.Refresh && node is null)
            return false;
        return Create(path, request, request.Refresh ? node!.Value : null);
    }

    private bool Update(Node node, Request request)
    {
        if (!request.Refresh)
            node.Value = request.Val;
        node.ModifiedIndex = _index + 1;
        SetExpiration(node, FromNanoseconds(request.Expiration));
        return true;
    }

    /// <summary>Creates a key or directory with its parents. It replaces a key, but never a directory.</summary>
    private bool Create(string[] path, Request request, string? value = null)
    {
        Node parent = _root;
        foreach (string name in path[..^1])
        {
            if (!parent.Children!.TryGetValue(name, out Node? child))
                (child = parent.Add(name)).Children = [];
            if (child.Children is null)
                return false;
            parent = child;
        }
        if (parent.Children!.GetValueOrDefault(path[^1]) is { Children: not null })
            return false;
        Node node = parent.Add(path[^1]);
        node.Children = request.Dir ? [] : null;
        node.Value = value ?? request.Val;
        node.ModifiedIndex = _index + 1;
        SetExpiration(node, FromNanoseconds(request.Expiration));
        return true;
    }

    private static bool Delete(Node? node, Request request)
    {
        bool isAllowed = IsConditional(request)
            ? Matches(node, request)
            : node is not null
                && (node.Children is null || request.Recursive || (request.Dir && node.Children.Count == 0));
        if (isAllowed)
            node!.Remove();
        return isAllowed;
    }

    private void Expire(DateTimeOffset cutoff)
    {
        while (_expirations.TryPeek(out Node? node, out DateTimeOffset expiration) && expiration <= cutoff)
        {
            _expirations.Dequeue();
            // The queue also holds nodes that were deleted or given another TTL.
            if (node.Expiration != expiration || !node.IsInTree())
                continue;
            node.Remove();
            _index++;
        }
    }

    private void SetExpiration(Node node, DateTimeOffset expiration)
    {
        node.Expiration = expiration < s_expirationMin ? null : expiration;
        if (node.Expiration is not null)
            _expirations.Enqueue(node, expiration);
    }

    private Node? Find(string[] path) =>
        path.Aggregate((Node?)_root, static (node, name) => node?.Children?.GetValueOrDefault(name));

    private static bool IsConditional(Request request) => request.PrevIndex > 0 || request.PrevValue.Length > 0;

    private static bool Matches(Node? node, Request request) =>
        node is { Children: null }
        && (request.PrevIndex == 0 || request.PrevIndex == node.ModifiedIndex)
        && (request.PrevValue.Length == 0 || request.PrevValue == node.Value);

    private static DateTimeOffset FromNanoseconds(long unix) =>
        DateTimeOffset.UnixEpoch.AddTicks(unix / TimeSpan.NanosecondsPerTick);

    /// <summary>A key, or a directory if it has <see cref="Children"/>.</summary>
    private sealed class Node(Node? parent, string name)
    {
        public Dictionary<string, Node>? Children { get; set; }

        public string Value { get; set; } = "";

        public ulong ModifiedIndex { get; set; }

        public DateTimeOffset? Expiration { get; set; }

        private Node? Parent => parent;

        private string Name => name;

        public Node Add(string child) => Children![child] = new Node(this, child);

        public void Remove() => parent?.Children!.Remove(name);

        public bool IsInTree() =>
            SelfAndAncestors().All(static node => node.Parent!.Children!.GetValueOrDefault(node.Name) == node);

        public string Path() => string.Concat(SelfAndAncestors().Reverse().Select(static node => "/" + node.Name));

        /// <summary>Enumerates this node and its ancestors, except the root.</summary>
        private IEnumerable<Node> SelfAndAncestors()
        {
            for (Node node = this; node.Parent is not null; node = node.Parent)
                yield return node;
        }
    }
}
