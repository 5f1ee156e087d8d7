using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;
using Google.Protobuf;

namespace EtcdNet.Model.Naive;

/// <summary>
/// The reference model of etcd's semantics. It keeps every version of every key and computes the expected response or
/// error by scanning them. Not thread-safe.
/// </summary>
/// <remarks>Tests override the virtual members to inject bugs and confirm that the checker finds them.</remarks>
public partial class NaiveStore(long minLeaseTtl)
{
    private readonly List<Change> _all = [];
    // The same changes indexed by key, which keeps runs with millions of requests fast.
    private readonly SortedDictionary<ByteString, List<Change>> _byKey = new(KeyOrder.Instance);
    private readonly SortedDictionary<long, NaiveLease> _leases = [];
    private int _sub;

    /// <summary>The current revision.</summary>
    public long Current { get; private set; } = 1;

    /// <summary>The compact revision, or -1 before the first compaction.</summary>
    public long Compacted { get; private set; } = -1;

    /// <summary>The leases by id.</summary>
    public IReadOnlyDictionary<long, NaiveLease> Leases => _leases;

    // Once a transaction has written something, it reads at its own revision.
    private long Now => _sub > 0 ? Current + 1 : Current;

    /// <summary>Applies a write request as one log entry.</summary>
    public Answer Apply(InternalRaftRequest request)
    {
        Answer answer = Answer.Of(() => Dispatch(request));
        if (_sub > 0)
            Current++;
        _sub = 0;
        return answer;
    }

    /// <summary>Evaluates a range request.</summary>
    public Answer Range(RangeRequest request) => Answer.Of(() =>
    {
        NaiveChecks.Check(request);
        return RangeNow(request);
    });

    /// <summary>Evaluates a read-only transaction.</summary>
    public Answer Read(TxnRequest request) => Answer.Of(() => Transact(request));

    /// <summary>Returns the keys attached to a lease, in byte order.</summary>
    public IEnumerable<ByteString> KeysOf(long lease) =>
        Live(ByteString.CopyFrom(0), ByteString.CopyFrom(0), Current).Where(pair => pair.Lease == lease).Select(static pair => pair.Key);

    /// <summary>Returns the changes to a key range within a revision range, in order.</summary>
    public IEnumerable<Change> Changes(ByteString key, ByteString rangeEnd, long from, long to)
    {
        for (int i = FirstAtOrAfter(from); i < _all.Count && _all[i].At.Main <= to; i++)
        {
            if (KeyOrder.Contains(key, rangeEnd, _all[i].Key))
                yield return _all[i];
        }
    }

    /// <summary>Returns whether a revision has been compacted.</summary>
    protected virtual bool IsGone(long revision) => revision < Compacted;

    /// <summary>Returns the version that a put assigns.</summary>
    protected virtual long NextVersion(KeyValue? old) => (old?.Version ?? 0) + 1;

    /// <summary>Returns the lease that a key has after a put without a lease.</summary>
    protected virtual long LeaseOfPlainPut(KeyValue? old) => 0;

    private IMessage? Dispatch(InternalRaftRequest request)
    {
        if (request.Put is { } put)
            return PutAlone(put);
        if (request.DeleteRange is { } delete)
        {
            NaiveChecks.Check(delete);
            return Delete(delete);
        }
        if (request.Txn is { } txn)
            return Transact(txn);
        if (request.Compaction is { } compaction)
            return Compact(compaction.Revision);
        if (request.LeaseGrant is { } grant)
            return Grant(grant);
        if (request.LeaseRevoke is { } revoke)
            return Revoke(revoke.ID);
        foreach (LeaseCheckpoint checkpoint in request.LeaseCheckpoint.Checkpoints)
        {
            if (_leases.TryGetValue(checkpoint.ID, out NaiveLease? lease))
                _leases[checkpoint.ID] = lease with { RemainingTtl = checkpoint.RemainingTTL };
        }
        return null;
    }

    private CompactionResponse Compact(long revision)
    {
        if (revision <= Compacted)
            throw EtcdError.Compacted.ToException();
        if (revision > Current)
            throw EtcdError.FutureRev.ToException();
        Compacted = revision;
        return new CompactionResponse { Header = Header() };
    }

    private LeaseGrantResponse Grant(LeaseGrantRequest grant)
    {
        if (grant.ID == 0)
            throw EtcdError.LeaseNotFound.ToException();
        if (grant.TTL > 9_000_000_000)
            throw EtcdError.LeaseTTLTooLarge.ToException();
        var lease = new NaiveLease(Math.Max(grant.TTL, minLeaseTtl), 0);
        if (!_leases.TryAdd(grant.ID, lease))
            throw EtcdError.LeaseExist.ToException();
        return new LeaseGrantResponse { Header = Header(), ID = grant.ID, TTL = lease.Ttl };
    }

    private LeaseRevokeResponse Revoke(long id)
    {
        if (!_leases.ContainsKey(id))
            throw EtcdError.LeaseNotFound.ToException();
        foreach (ByteString key in KeysOf(id).ToList())
            Add(key, null);
        _leases.Remove(id);
        return new LeaseRevokeResponse { Header = new ResponseHeader { Revision = Now } };
    }

    private ResponseHeader Header() => new() { Revision = Now };

    private KeyValue? Find(ByteString key) => _byKey.TryGetValue(key, out List<Change>? changes) ? changes[^1].Pair : null;

    private void Add(ByteString key, KeyValue? pair)
    {
        if (!_byKey.TryGetValue(key, out List<Change>? changes))
            _byKey.Add(key, changes = []);
        bool created = pair is not null && pair.CreateRevision == Current + 1;
        KeyValue? before = created ? null : changes.FindLast(one => one.At.Main <= Current)?.Pair;
        var change = new Change(new Revision(Current + 1, _sub++), key, pair, before);
        changes.Add(change);
        _all.Add(change);
    }

    private int FirstAtOrAfter(long revision)
    {
        (int low, int high) = (0, _all.Count);
        while (low < high)
        {
            int middle = (low + high) / 2;
            (low, high) = _all[middle].At.Main < revision ? (middle + 1, high) : (low, middle);
        }
        return low;
    }

    private static KeyValue? FindAt(List<Change> changes, long revision)
    {
        for (int i = changes.Count - 1; i >= 0; i--)
        {
            if (changes[i].At.Main <= revision)
                return changes[i].Pair;
        }
        return null;
    }
}

/// <summary>A put or delete of one key.</summary>
/// <param name="At">The revision.</param>
/// <param name="Key">The key.</param>
/// <param name="Pair">The new pair, or null for a delete.</param>
/// <param name="Before">
/// The pair at the previous main revision, as reported to watchers. Null if the key did not exist then or this put
/// created it.
/// </param>
public sealed record Change(Revision At, ByteString Key, KeyValue? Pair, KeyValue? Before);

/// <summary>A lease's granted TTL and its remaining TTL at the last checkpoint (0 if none), in seconds.</summary>
public sealed record NaiveLease(long Ttl, long RemainingTtl);
