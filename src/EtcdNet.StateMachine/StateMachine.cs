using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Raftpb;
using EtcdNet.StateMachine.Alarms;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Leases;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Txn;
using EtcdNet.StateMachine.V2;

namespace EtcdNet.StateMachine;

/// <summary>
/// Applies committed log entries to the replicated state. It is deterministic and uses no clock, I/O or randomness, so
/// the same entries produce the same bytes on every member. One thread applies entries; any thread may read the
/// components.
/// </summary>
public sealed partial class StateMachine
{
    private ulong _index;
    private ulong _term;
    private ulong _publishedIndex;
    private ReadOnlyMemory<byte> _confState;
    private bool _inBatch;

    /// <summary>
    /// Creates an empty state machine over an empty backend. Use <see cref="Restore"/> to load a checkpoint.
    /// </summary>
    /// <param name="backend">The storage for records.</param>
    /// <param name="minLeaseTtl">
    /// The minimum lease TTL in seconds (1.5 election timeouts, rounded up). It must be the same on every member.
    /// </param>
    /// <param name="maxLearners">The learner limit for additions whose entry contains none.</param>
    public StateMachine(IBackend backend, long minLeaseTtl, int maxLearners = MembershipStore.DefaultMaxLearners)
    {
        Backend = new SwappableBackend(backend);
        Leases = new LeaseStore(minLeaseTtl);
        Members = new MembershipStore(maxLearners);
        Store = new MvccStore(Backend, Leases);
        Txns = new TxnApplier(Store);
        Compactor = new Compactor(Store, Backend);
        Auth.Changing = PublishKeys;
    }

    /// <summary>
    /// The record storage. This wrapper stays the same when a snapshot replaces the underlying backend.
    /// </summary>
    public SwappableBackend Backend { get; }

    /// <summary>The keys and their history.</summary>
    public MvccStore Store { get; }

    /// <summary>Evaluates read-only transactions.</summary>
    public TxnApplier Txns { get; }

    /// <summary>
    /// Performs physical compaction. The applier thread must call its Step method between batches of entries.
    /// </summary>
    public Compactor Compactor { get; }

    /// <summary>The leases and their attached keys.</summary>
    public LeaseStore Leases { get; }

    /// <summary>The active alarms.</summary>
    public AlarmStore Alarms { get; } = new();

    /// <summary>Users, roles and permissions.</summary>
    public AuthStore Auth { get; } = new();

    /// <summary>The store of the v2 API.</summary>
    public V2State V2 { get; } = new();

    /// <summary>The cluster membership and version.</summary>
    public MembershipStore Members { get; }

    /// <summary>
    /// The index of the last entry that is visible to readers. A view taken after reading this index includes that
    /// entry. Thread-safe.
    /// </summary>
    public ulong AppliedIndex => Volatile.Read(ref _publishedIndex);

    /// <summary>The index of the last applied entry, including entries in an open batch. Applier thread only.</summary>
    public ulong ConsistentIndex => _index;

    /// <summary>The term of the last applied entry. Applier thread only.</summary>
    public ulong ConsistentTerm => _term;

    /// <summary>
    /// The serialized raftpb.ConfState after the last configuration change, or empty. Applier thread only.
    /// </summary>
    public ReadOnlyMemory<byte> ConfState => _confState;

    /// <summary>
    /// Starts a batch of entries, which is cheaper than making each entry visible to readers separately. Entries become
    /// visible together at <see cref="EndBatch"/> or at an auth change, and their events follow in order. Responses
    /// must not be sent before the batch ends.
    /// </summary>
    public void BeginBatch()
    {
        Store.BeginBatch();
        _inBatch = true;
    }

    /// <summary>Ends the batch and makes its entries visible to readers.</summary>
    public void EndBatch()
    {
        _inBatch = false;
        Store.EndBatch();
        Volatile.Write(ref _publishedIndex, _index);
    }

    /// <summary>
    /// Publishes the batch's key changes before an auth change, which becomes visible immediately. Otherwise a read
    /// authorized by the new permissions could see data from before those key changes.
    /// </summary>
    private void PublishKeys()
    {
        if (!_inBatch)
            return;
        Store.EndBatch();
        Store.BeginBatch();
    }

    /// <summary>Applies a request, unless its entry was already applied.</summary>
    /// <param name="index">The index of the entry.</param>
    /// <param name="term">The term of the entry.</param>
    /// <param name="request">The request in the entry.</param>
    /// <param name="isAwaited">
    /// True if a client is waiting for the response. Otherwise, ranges and previous values are not read. The resulting
    /// state is the same either way.
    /// </param>
    /// <exception cref="UnknownEntryException">This version does not know the request type.</exception>
    public ApplyResult Apply(ulong index, ulong term, InternalRaftRequest request, bool isAwaited = true)
    {
        if (!Advance(index, term))
            return default;
        ApplyResult result;
        try
        {
            result = Dispatch(index, request, isAwaited);
        }
        catch (EtcdException refused)
        {
            result = new ApplyResult(null, refused);
        }
        EndEntry();
        return result;
    }

    /// <summary>Applies an empty entry, such as the first entry of a term.</summary>
    public void ApplyEmpty(ulong index, ulong term)
    {
        if (Advance(index, term))
            EndEntry();
    }

    /// <summary>
    /// Applies a configuration change, or rejects it if it is invalid. The caller must already have checked it with
    /// <see cref="MembershipStore.Validate"/> and passed it to Raft, with node ID 0 if it is invalid so that Raft
    /// ignores it. Either way, <c>confState</c> is the configuration that Raft returned.
    /// </summary>
    public ApplyResult ApplyConfChange(ulong index, ulong term, ConfChange change, ReadOnlyMemory<byte> confState)
    {
        if (!Advance(index, term))
            return default;
        EtcdError? error = Members.Validate(change);
        if (error is null)
            ApplyMemberChange(change);
        _confState = confState;
        EndEntry();
        return error is null ? default : ApplyResult.Rejected(error);
    }

    /// <summary>
    /// Applies a multi-member change (raftpb.ConfChangeV2) atomically if it passes
    /// <see cref="MembershipStore.Validate(IReadOnlyList{ConfChange})"/>. An empty list is the entry that ends Raft's
    /// joint consensus.
    /// </summary>
    public ApplyResult ApplyConfChange(ulong index, ulong term, IReadOnlyList<ConfChange> changes, ReadOnlyMemory<byte> confState)
    {
        if (!Advance(index, term))
            return default;
        EtcdError? error = Members.Validate(changes);
        if (error is null)
        {
            foreach (ConfChange change in changes)
                ApplyMemberChange(change);
        }
        _confState = confState;
        EndEntry();
        return error is null ? default : ApplyResult.Rejected(error);
    }

    /// <summary>Returns etcd's HashKV value at a revision, or at the current revision for 0. Thread-safe.</summary>
    /// <exception cref="EtcdException">Compacted, FutureRev.</exception>
    /// <exception cref="OperationCanceledException">Cancelled.</exception>
    public KvHashResult HashKv(long revision, CancellationToken cancellation = default) => Store.Hash(revision, cancellation);

    /// <summary>
    /// Hashes the entire replicated state. Members that have applied the same entries get the same hash. Call it on the
    /// applier thread, outside a batch.
    /// </summary>
    public uint Hash()
    {
        using PinnedHash pinned = PinHash();
        uint? hash = pinned.Compute(CancellationToken.None);
        Invariant.Check(hash is not null);
        return hash!.Value;
    }

    private void ApplyMemberChange(ConfChange change)
    {
        Members.Apply(change);
        // A removal counts as two writes to etcd's v2 store: one deletes the member, and one records its ID as removed.
        V2.CountMembershipWrites(change.Type == ConfChangeType.ConfChangeRemoveNode ? 2u : 1u);
    }

    private bool Advance(ulong index, ulong term)
    {
        if (index <= _index)
            return false;
        Invariant.Check(term >= _term);
        _index = index;
        _term = term;
        return true;
    }

    private void EndEntry()
    {
        KeepSummary();
        if (!_inBatch)
            Volatile.Write(ref _publishedIndex, _index);
    }
}
