using EtcdNet.Core.Consensus.Peers;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.Core.Corruption;

/// <summary>
/// Compares this member's keys with those of one etcd member. Each side catches up before the other's revision is
/// checked, so lag never counts as a difference.
/// </summary>
/// <param name="store">The local keys.</param>
/// <param name="own">Hashes them.</param>
/// <param name="catchUp">Waits until this member has applied all committed entries.</param>
/// <param name="time">The clock.</param>
internal sealed class EtcdComparison(
    MvccStore store, LocalKvHasher own, Func<CancellationToken, Task> catchUp, TimeProvider time)
{
    private const uint HashOfNothing = 1084519789;

    // Half of a restore's default bump. Entries that members apply differently cannot add up to this.
    private const long BumpMin = 500_000_000;

    /// <summary>Compares, and repeats that after a difference, because etcd may have restarted in between.</summary>
    /// <exception cref="StateMachine.Errors.EtcdException">The quorum is lost, or a compaction interfered.</exception>
    public async Task<Verdict> RunAsync(IPeerClient link, ulong member, Cost cost, CancellationToken cancellation) =>
        await OnceAsync(link, member, cost, cancellation).ConfigureAwait(false) is { Difference: null } first
            ? first
            : await OnceAsync(link, member, cost, cancellation).ConfigureAwait(false);

    private async Task<Verdict> OnceAsync(IPeerClient link, ulong member, Cost cost, CancellationToken cancellation)
    {
        await catchUp(cancellation).ConfigureAwait(false);
        long before = store.CurrentRevision;
        if (!await link.WaitForEtcdAsync(member, cancellation).ConfigureAwait(false))
            return default;
        if (await MeasureAsync(() => AskAsync(link, member, cancellation), cost).ConfigureAwait(false) is not { } there)
            return default;
        await catchUp(cancellation).ConfigureAwait(false);
        (long revision, long after) = (there.CurrentRevision, store.CurrentRevision);
        if (revision < before || revision > after)
            return OtherRevision(revision, revision < before ? before : after);
        // A request for a compact revision by its number would return the hash from before that compaction.
        KvHashResult? hashed = await MeasureAsync(
            () => own.AtAsync(revision == after ? 0 : revision, cancellation), cost).ConfigureAwait(false);
        if (hashed?.Revision > revision)
            hashed = await MeasureAsync(() => own.AtAsync(revision, cancellation), cost).ConfigureAwait(false);
        if (hashed is not { } here || Math.Max(0, here.CompactRevision) != Math.Max(0, there.CompactRevision))
            return default;
        if (here.Hash == there.Hash)
            return new Verdict(true, null);
        // Without any key, a hash includes the compacted records that the member has not removed yet.
        return here.CompactRevision > 0 && !store.HasKeysAt(revision)
            ? default
            : new Verdict(false, $"its hash of revision {revision} is {there.Hash} instead of {here.Hash}");
    }

    private static Verdict OtherRevision(long theirs, long ours) => Math.Abs(theirs - ours) < BumpMin
        ? new Verdict(false, $"its revision is {theirs} instead of {ours}")
        : new Verdict(false, $"its revision is {theirs} instead of {ours}, because etcdnet increases the revision "
            + "of a restore and etcdutl does not. Restore all members again with the same --bump-revision")
        {
            Cause = "a restore",
        };

    private static async Task<MemberHash?> AskAsync(IPeerClient link, ulong member, CancellationToken cancellation)
    {
        MemberHash? newest = await link.AskHashAsync(member, 0, cancellation).ConfigureAwait(false);
        // After a compaction at revision 0, etcd returns the hash of that compaction instead of the newest one.
        if (newest is not { Hash: HashOfNothing, CurrentRevision: > 1 and var revision })
            return newest;
        return await link.AskHashAsync(member, revision, cancellation).ConfigureAwait(false) is { } named
            ? named with { CurrentRevision = revision }
            : null;
    }

    private async Task<T> MeasureAsync<T>(Func<Task<T>> hash, Cost cost)
    {
        long started = time.GetTimestamp();
        try
        {
            return await hash().ConfigureAwait(false);
        }
        finally
        {
            cost.Hashing += time.GetElapsedTime(started);
        }
    }

    /// <summary>The result of a comparison. The default value means that it must be repeated.</summary>
    internal readonly record struct Verdict(bool Agrees, string? Difference)
    {
        /// <summary>What the difference shows to be its cause, or null.</summary>
        public string? Cause { get; init; }
    }

    /// <summary>Adds up the time that both members have spent hashing.</summary>
    internal sealed class Cost
    {
        public TimeSpan Hashing { get; set; }
    }
}
