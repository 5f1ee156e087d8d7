using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.StateMachine.V2;

// Applies the v2 requests that go through the Raft log. The order of the checks determines which error a client sees,
// so it follows etcd.
public sealed partial class V2Store
{
    // 2000-01-01. A new node with an earlier expiration time never expires.
    private const long ExpirationMin = 946_684_800_000_000_000;

    private ulong NextIndex => _history.LastIndex + 1;

    /// <summary>Applies a PUT, POST, DELETE, QGET or SYNC request. A failure is reported in the result.</summary>
    public V2Result Apply(Request r)
    {
        string path = StorePath.Clean(r.Path);
        bool isConditional = r.PrevIndex > 0 || r.PrevValue.Length > 0;
        lock (_lock)
        {
            if (r.Method == "POST")
                path = StorePath.Clean($"{path}/{NextIndex:d20}");
            V2Result result = r.Method switch
            {
                "PUT" or "POST" when StorePath.IsBelow(path, StorePath.Membership) => WriteMembership(path),
                "POST" => Count(StoreOperation.Create, Create(path, r)),
                "PUT" when r.HasPrevExist && !r.PrevExist => Count(StoreOperation.Create, Create(path, r)),
                "PUT" when isConditional => Count(StoreOperation.CompareAndSwap, CompareAndSwap(path, r)),
                "PUT" when r.PrevExist => Count(StoreOperation.Update, Update(path, r)),
                "PUT" => Count(StoreOperation.Set, Set(path, r)),
                "DELETE" when isConditional => Count(StoreOperation.CompareAndDelete, CompareAndDelete(path, r)),
                "DELETE" => Count(StoreOperation.Delete, Delete(path, r)),
                "QGET" => Read(r.Path, r.Recursive, _statistics),
                "SYNC" => Expire(r.Time),
                _ => InternalError("etcdserver: unknown method"),
            };
            TrimAndPublishSize();
            return result;
        }
    }

    private V2Result Read(string requestedPath, bool recursive, StoreStatistics statistics)
    {
        if (recursive)
            _recursiveReads++;
        else
            _nonRecursiveReads++;
        V2Result? missing = Find(StorePath.Clean(requestedPath), out StoreNode node);
        statistics.Count(StoreOperation.Get, failed: missing is not null);
        if (missing is not null)
            return missing;
        V2Node listing = node.List(recursive);
        listing.Key = requestedPath;
        return Success(new V2Event { Action = "get", Node = listing });
    }

    private V2Result WriteMembership(string path)
    {
        var node = new V2Node { Key = path, CreatedIndex = NextIndex, ModifiedIndex = NextIndex };
        _history.AddMembershipWrites(1);
        return Success(new V2Event { Action = "set", Node = node });
    }

    private V2Result Create(string path, Request r)
    {
        if (StorePath.IsReadOnly(path))
            return ReadOnlyError();
        V2Result? missing = Find(path, out StoreNode closest);
        if (missing is null)
            return Failure(V2ErrorCodes.NodeExist, path);
        if (closest.IsDirectory)
            return Publish(new V2Event { Action = "create", Node = Insert(closest, path, r, r.Val) });
        // An ancestor of the path is not a directory. etcd's statistics count this as a failed create and a failed set.
        _statistics.Count(StoreOperation.Set, failed: true);
        return missing;
    }

    private V2Result Set(string path, Request r)
    {
        if (StorePath.IsReadOnly(path))
            return ReadOnlyError();
        if (Find(path, out StoreNode node) is { } missing)
        {
            return node.IsDirectory && !r.Refresh
                ? Publish(new V2Event { Action = "set", Node = Insert(node, path, r, r.Val) })
                : missing;
        }
        if (node.IsDirectory)
            return Failure(V2ErrorCodes.NotFile, path);
        var change = new V2Event { Action = "set", PrevNode = node.Describe(), Refresh = r.Refresh };
        _tree.Remove(node);
        change.Node = Insert(node.Parent!, path, r, r.Refresh ? node.Value : r.Val);
        return Publish(change);
    }

    private V2Result Update(string path, Request r)
    {
        if (StorePath.IsReadOnly(path))
            return ReadOnlyError();
        if (Find(path, out StoreNode node) is { } missing)
            return missing;
        if (node.IsDirectory && r.Val.Length > 0)
            return Failure(V2ErrorCodes.NotFile, path);
        if (node.IsDirectory && !UpdatesDirectories)
            return InternalError($"nodePath {path} : Not a file ()");
        return Modify("update", node, r);
    }

    private V2Result CompareAndSwap(string path, Request r) => StorePath.IsReadOnly(path)
        ? ReadOnlyError()
        : Find(path, out StoreNode node) ?? Compare(node, r) ?? Modify("compareAndSwap", node, r);

    private V2Result CompareAndDelete(string path, Request r) =>
        Find(path, out StoreNode node) ?? Compare(node, r) ?? Success(Remove("compareAndDelete", node));

    private V2Result Delete(string path, Request r)
    {
        if (StorePath.IsReadOnly(path))
            return ReadOnlyError();
        if (Find(path, out StoreNode node) is { } missing)
            return missing;
        if (node.Children is { } children && !r.Recursive)
        {
            if (!r.Dir)
                return Failure(V2ErrorCodes.NotFile, path);
            if (children.Count > 0)
                return Failure(V2ErrorCodes.DirNotEmpty, path);
        }
        return Success(Remove("delete", node));
    }

    private V2Result Expire(long cutoff)
    {
        while (_tree.NextToExpire is { } node && node.Expiration <= cutoff)
        {
            Remove("expire", node);
            _statistics.CountExpiry();
        }
        return new V2Result { Index = _history.LastIndex };
    }

    /// <summary>Looks up a path. If it does not exist, returns the error and the deepest existing ancestor.</summary>
    private V2Result? Find(string path, out StoreNode closest)
    {
        closest = _tree.FindClosest(path);
        if (closest.Path.Length == path.Length)
            return null;
        return closest.IsDirectory
            ? Failure(V2ErrorCodes.KeyNotFound, path[..StorePath.SegmentEnd(path, closest.Path.Length + 1)])
            : Failure(V2ErrorCodes.NotDir, closest.Path);
    }

    /// <summary>
    /// Checks a request's prevValue and prevIndex against a node. Returns the error, or null if they match.
    /// </summary>
    private V2Result? Compare(StoreNode node, Request r)
    {
        if (node.IsDirectory)
            return Failure(V2ErrorCodes.NotFile, node.Path);
        bool valueDiffers = r.PrevValue.Length > 0 && r.PrevValue != node.Value;
        bool indexDiffers = r.PrevIndex > 0 && r.PrevIndex != node.ModifiedIndex;
        string? cause = (valueDiffers, indexDiffers) switch
        {
            (true, true) => $"[{r.PrevValue} != {node.Value}] [{r.PrevIndex} != {node.ModifiedIndex}]",
            (true, false) => $"[{r.PrevValue} != {node.Value}]",
            (false, true) => $"[{r.PrevIndex} != {node.ModifiedIndex}]",
            (false, false) => null,
        };
        return cause is null ? null : Failure(V2ErrorCodes.TestFailed, cause);
    }

    private V2Node Insert(StoreNode ancestor, string path, Request r, string value)
    {
        StoreNode node = _tree.Create(ancestor, path, r.Dir ? null : value, NextIndex);
        if (r.Expiration >= ExpirationMin)
            _tree.SetExpiration(node, r.Expiration);
        return node.Describe();
    }

    private V2Result Modify(string action, StoreNode node, Request r)
    {
        var change = new V2Event { Action = action, PrevNode = node.Describe(), Refresh = r.Refresh };
        if (!node.IsDirectory)
        {
            if (!r.Refresh)
                _tree.SetValue(node, r.Val);
            node.ModifiedIndex = NextIndex;
        }
        _tree.SetExpiration(node, r.Expiration);
        change.Node = node.Describe();
        // A directory keeps its ModifiedIndex, but the event reports the index of this write.
        change.Node.ModifiedIndex = NextIndex;
        return Publish(change);
    }

    private V2Event Remove(string action, StoreNode node)
    {
        var change = new V2Event
        {
            Action = action,
            Node = new V2Node
            {
                Key = node.Path,
                Dir = node.IsDirectory,
                CreatedIndex = node.CreatedIndex,
                ModifiedIndex = NextIndex,
            },
            PrevNode = node.Describe(),
        };
        // As in etcd, a streaming watch on the removed path itself receives the event twice: from NotifyRemoved and
        // from Notify.
        _watches.NotifyRemoved(change, _tree.Remove(node, hasExpired: action == "expire"));
        _history.Add(change);
        _watches.Notify(change);
        return change;
    }

    /// <summary>Records a change, which advances the index, and notifies the watches.</summary>
    private V2Result Publish(V2Event change)
    {
        _history.Add(change);
        if (!change.Refresh)
            _watches.Notify(change);
        return Success(change);
    }

    private V2Result Count(StoreOperation operation, V2Result result)
    {
        // etcd counts some rejected requests as successes.
        bool failed = result.Error is { } error && (operation, error.Code) is not (
            (StoreOperation.Update or StoreOperation.CompareAndDelete,
                not (V2ErrorCodes.KeyNotFound or V2ErrorCodes.NotDir))
            or (StoreOperation.Delete or StoreOperation.CompareAndSwap, V2ErrorCodes.RootReadOnly));
        _statistics.Count(operation, failed);
        return result;
    }

    private V2Result Success(V2Event change) => new() { Event = change, Index = _history.LastIndex };

    private V2Result Failure(int code, string cause) =>
        new() { Error = new V2Error { Code = code, Cause = cause }, Index = _history.LastIndex };

    private V2Result ReadOnlyError() => Failure(V2ErrorCodes.RootReadOnly, StorePath.Root);

    // etcd reports internal errors with index 0.
    private static V2Result InternalError(string cause) =>
        new() { Error = new V2Error { Code = V2ErrorCodes.RaftInternal, Cause = cause } };
}
