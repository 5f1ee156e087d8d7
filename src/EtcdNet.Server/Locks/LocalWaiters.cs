using EtcdNet.Server.Calls;
using Google.Protobuf;

namespace EtcdNet.Server.Locks;

/// <summary>
/// Tracks the calls on this member that wait on queue entries. A client that retries with the same lease has two calls
/// on one entry. The cancelled call must not delete the entry while the other call waits on it or has acquired the
/// lock. If no call acquires it, the last call to leave deletes it. Thread-safe.
/// </summary>
/// <remarks>etcd does not coordinate such calls. EtcdNet does not coordinate calls on different members.</remarks>
internal sealed class LocalWaiters
{
    private readonly Lock _gate = new();
    private readonly Dictionary<ByteString, Waiters> _byKey = [];

    /// <summary>The number of keys that have waiters or are being deleted.</summary>
    public int Count
    {
        get
        {
            lock (_gate)
                return _byKey.Count;
        }
    }

    /// <summary>
    /// Registers a call before it creates or reads its entry, so that no other call deletes the entry in between. First
    /// waits for any deletion in progress, which would remove the entry after the call found it.
    /// </summary>
    public async ValueTask EnterAsync(ByteString key, CancellationToken cancellation)
    {
        while (TryEnter(key) is { } deletion)
            await deletion.WaitAsync(cancellation).ConfigureAwait(false);
    }

    /// <summary>
    /// Records that a call registered by <c>EnterAsync</c> has created or found its queue entry, which has the given
    /// create revision.
    /// </summary>
    public void Settle(ByteString key, long revision)
    {
        lock (_gate)
        {
            Waiters waiters = _byKey[key];
            waiters.Asking--;
            waiters.Calls[revision] = waiters.Calls.GetValueOrDefault(revision) + 1;
        }
    }

    /// <summary>Unregisters a call that failed before it created or found its queue entry.</summary>
    /// <returns>
    /// An entry that another call abandoned and that must now be deleted, as for <see cref="Leave"/>.
    /// </returns>
    public AbandonedWaiter? LeaveUnsettled(ByteString key)
    {
        lock (_gate)
        {
            Waiters waiters = _byKey[key];
            waiters.Asking--;
            return EndUnderLock(key, waiters);
        }
    }

    /// <summary>Unregisters a call that has created or found its queue entry.</summary>
    /// <param name="entry">The entry.</param>
    /// <param name="caller">The call's identity.</param>
    /// <param name="holds">The call acquired the lock or the leadership.</param>
    /// <param name="keeps">
    /// True to keep the entry although this call did not acquire it. This overrides other calls that abandoned the
    /// entry, except the call that created it.
    /// </param>
    /// <returns>
    /// The entry to delete, if a call abandoned it, no call waits on it or is about to, and no call acquired it. The
    /// caller must then call <see cref="Deleted"/>.
    /// </returns>
    public AbandonedWaiter? Leave(QueueEntry entry, CallContext caller, bool holds, bool keeps = false)
    {
        lock (_gate)
        {
            Waiters waiters = _byKey[entry.Key];
            if (holds)
                waiters.HeldRevision = Math.Max(waiters.HeldRevision, entry.Revision);
            else if (keeps)
                waiters.Keep(entry);
            else
                waiters.GiveUp(new AbandonedWaiter(entry, caller));
            if (--waiters.Calls[entry.Revision] == 0)
                waiters.Calls.Remove(entry.Revision);
            return EndUnderLock(entry.Key, waiters);
        }
    }

    /// <summary>
    /// Records that a deletion requested by <see cref="Leave"/> or <see cref="LeaveUnsettled"/> has finished,
    /// successfully or not.
    /// </summary>
    public void Deleted(ByteString key)
    {
        lock (_gate)
        {
            Waiters waiters = _byKey[key];
            if (--waiters.Deletions > 0)
                return;
            waiters.Deletion?.SetResult();
            waiters.Deletion = null;
            RemoveIfEmptyUnderLock(key, waiters);
        }
    }

    /// <summary>Registers a call and returns null, or returns the pending deletion that it must wait for.</summary>
    private Task? TryEnter(ByteString key)
    {
        lock (_gate)
        {
            if (!_byKey.TryGetValue(key, out Waiters? waiters))
                _byKey.Add(key, waiters = new Waiters());
            if (waiters.Deletions > 0)
                return (waiters.Deletion ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
            waiters.Asking++;
            return null;
        }
    }

    private AbandonedWaiter? EndUnderLock(ByteString key, Waiters waiters)
    {
        AbandonedWaiter? abandoned = waiters.TakeAbandoned();
        if (abandoned is not null)
            waiters.Deletions++;
        RemoveIfEmptyUnderLock(key, waiters);
        return abandoned;
    }

    private void RemoveIfEmptyUnderLock(ByteString key, Waiters waiters)
    {
        if (waiters.Asking == 0 && waiters.Calls.Count == 0 && waiters.Deletions == 0)
            _byKey.Remove(key);
    }

    private sealed class Waiters
    {
        /// <summary>
        /// The newest entry that was abandoned while other calls were registered. Older entries no longer exist.
        /// </summary>
        private AbandonedWaiter? _abandoned;

        /// <summary>The number of registered calls that have not yet created or found their queue entry.</summary>
        public int Asking { get; set; }

        /// <summary>
        /// The number of calls per create revision. A key that was deleted and recreated is a different entry.
        /// </summary>
        public Dictionary<long, int> Calls { get; } = [];

        /// <summary>The create revision of the entry that a local call acquired, or 0.</summary>
        public long HeldRevision { get; set; }

        /// <summary>The number of deletions in progress.</summary>
        public int Deletions { get; set; }

        /// <summary>Completes when all deletions have finished. Created on demand.</summary>
        public TaskCompletionSource? Deletion { get; set; }

        public void GiveUp(AbandonedWaiter given)
        {
            long known = _abandoned?.Entry.Revision ?? 0;
            if (given.Entry.Revision > known || (given.Entry.Revision == known && !_abandoned!.IsByCreator))
                _abandoned = given;
        }

        public void Keep(QueueEntry entry)
        {
            if (_abandoned is { IsByCreator: false } found && found.Entry.Revision == entry.Revision)
                _abandoned = null;
        }

        /// <summary>Takes the abandoned entry, unless a call waits on it, is about to, or has acquired it.</summary>
        public AbandonedWaiter? TakeAbandoned()
        {
            if (_abandoned is not { } given || Asking > 0 || Calls.ContainsKey(given.Entry.Revision) || HeldRevision == given.Entry.Revision)
                return null;
            _abandoned = null;
            return given;
        }
    }
}
