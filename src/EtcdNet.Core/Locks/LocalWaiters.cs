using EtcdNet.Core.Calls;
using Google.Protobuf;

namespace EtcdNet.Core.Locks;

/// <summary>
/// Decides when this member may delete a queue entry, and when it may report one as acquired. Thread-safe.
/// </summary>
/// <remarks>
/// All calls with the same name and lease share one entry, on any member. The member that last wrote the key has a
/// <see cref="Claim"/> on it. Three rules keep a clean-up, however late, from deleting an entry that is held:
/// <list type="number">
/// <item>A clean-up uses up a claim, and deletes the key only if no call has written it since.</item>
/// <item>A call acquires an entry only by using up the current claim, or if the entry is permanent.</item>
/// <item>A write to another member's entry that is already first makes it permanent, because it may be held.</item>
/// </list>
/// No clean-up can delete a permanent entry. Only the client or the end of the lease removes it.
/// </remarks>
internal sealed class LocalWaiters
{
    private const int PermanentSlots = 4096;

    private readonly Lock _gate = new();
    private readonly Dictionary<ByteString, Waiters> _byKey = [];

    // A cache of permanent entries, so that a holder can call again without a write, as in etcd. A miss costs a write.
    private readonly (long Revision, int KeyHash)[] _permanent = new (long, int)[PermanentSlots];

    /// <summary>Registers a call, which must later call <see cref="Leave"/>.</summary>
    public void Enter(ByteString key)
    {
        lock (_gate)
        {
            if (!_byKey.TryGetValue(key, out Waiters? waiters))
                _byKey.Add(key, waiters = new Waiters());
            waiters.Users++;
        }
    }

    /// <summary>
    /// Waits until no other local write to a registered call's key is in progress. A write can outlive its call, so it
    /// counts as another user of the key until it calls <see cref="Leave"/>.
    /// </summary>
    public async ValueTask BeginWriteAsync(ByteString key, CancellationToken cancellation)
    {
        while (true)
        {
            cancellation.ThrowIfCancellationRequested();
            Task pending;
            lock (_gate)
            {
                Waiters waiters = _byKey[key];
                if (waiters.Write is null)
                {
                    waiters.BeginWrite();
                    return;
                }
                pending = waiters.Write.Task;
            }
            await pending.WaitAsync(cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>Records a write to an entry.</summary>
    /// <param name="entry">The entry after the write.</param>
    /// <param name="replaced">The previous mod revision; 0 if the write created the entry.</param>
    /// <param name="caller">The writer's identity.</param>
    public void Wrote(QueueEntry entry, long replaced, CallContext caller)
    {
        lock (_gate)
        {
            Waiters waiters = _byKey[entry.Key];
            if (replaced == 0 || !entry.IsFirst || waiters.Claim?.Entry.ModRevision == replaced)
                waiters.Claim = new Claim(entry, caller);
            else
                MakePermanentUnderLock(entry);
        }
    }

    /// <summary>Whether the entry, as it was read, is safe from other members and from earlier clean-ups.</summary>
    public bool IsProtected(QueueEntry entry)
    {
        lock (_gate)
            return IsProtectedUnderLock(entry);
    }

    /// <summary>Makes an entry that is first permanent. Returns false if the call must take it over first.</summary>
    public bool TryAcquire(QueueEntry entry)
    {
        lock (_gate)
        {
            if (!IsProtectedUnderLock(entry))
                return false;
            MakePermanentUnderLock(entry);
            return true;
        }
    }

    /// <summary>Unregisters a call or a write.</summary>
    /// <returns>
    /// The claim to clean up, if this was the last user. The clean-up is a write that has already begun.
    /// </returns>
    public Claim? Leave(ByteString key, bool isWrite)
    {
        lock (_gate)
        {
            Waiters waiters = _byKey[key];
            if (isWrite)
            {
                waiters.Write!.SetResult();
                waiters.Write = null;
            }
            if (--waiters.Users > 0)
                return null;
            Claim? abandoned = waiters.Claim;
            waiters.Claim = null;
            if (abandoned is null)
                _byKey.Remove(key);
            else
                waiters.BeginWrite();
            return abandoned;
        }
    }

    private bool IsProtectedUnderLock(QueueEntry entry) =>
        _byKey[entry.Key].Claim?.Entry.ModRevision == entry.ModRevision
        || _permanent[entry.Revision % PermanentSlots] == (entry.Revision, entry.Key.GetHashCode());

    private void MakePermanentUnderLock(QueueEntry entry)
    {
        _permanent[entry.Revision % PermanentSlots] = (entry.Revision, entry.Key.GetHashCode());
        Waiters waiters = _byKey[entry.Key];
        // The key may have been deleted and created again since the call read it.
        if (waiters.Claim?.Entry.Revision <= entry.Revision)
            waiters.Claim = null;
    }

    /// <summary>The right to delete an entry that no call has acquired, as long as its key is unchanged.</summary>
    /// <param name="Entry">The entry after this member's write.</param>
    /// <param name="Caller">The identity under which the entry is deleted.</param>
    internal sealed record Claim(QueueEntry Entry, CallContext Caller);

    private sealed class Waiters
    {
        /// <summary>The number of registered calls, plus one while a write is in progress.</summary>
        public int Users { get; set; }

        public Claim? Claim { get; set; }

        /// <summary>Completes when the write in progress ends; null if there is none.</summary>
        public TaskCompletionSource? Write { get; set; }

        public void BeginWrite()
        {
            Write = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            Users++;
        }
    }
}
