using System.Diagnostics.CodeAnalysis;
using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;

namespace EtcdNet.Client;

/// <summary>
/// A session's key in one lock or election. Its callers take turns, and a turn lasts until the key is gone. The lease
/// outlives the turn, so a key that was left behind would block all other candidates.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore has no wait handle.")]
internal sealed class Candidate(Session session, Bytes name, LockQueue queue)
{
    private static readonly TimeSpan s_withdrawalWait = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_sweepTime = TimeSpan.FromMinutes(10);

    private readonly SemaphoreSlim _turn = new(1);

    /// <summary>The number of callers, which the session counts.</summary>
    public int Users { get; set; }

    private CancellationToken Ended => session.Lease.Ended;

    /// <summary>Waits for the lock. The caller has called <see cref="Session.Enter"/>, and this exits.</summary>
    public async Task<Ownership> AcquireAsync(ByteString value, CancellationToken cancellation)
    {
        using var waiting = CancellationTokenSource.CreateLinkedTokenSource(cancellation, Ended);
        try
        {
            await _turn.WaitAsync(waiting.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            session.Exit(name);
            throw;
        }
        // The caller cannot cancel this write, because the removal has to follow it.
        Task<KeyValue> joining = queue.JoinAsync(session.LeaseId, value, Ended);
        var lost = new LossSignal(session.Warn);
        try
        {
            KeyValue own = await joining.WaitAsync(waiting.Token).ConfigureAwait(false);
            if ((await queue.WaitForTurnAsync(own, waiting.Token).ConfigureAwait(false)).Kvs.Count == 0)
                throw new OwnershipLostException($"The key {own.Key.ToStringUtf8()} was deleted while it waited.");
            await session.Lease.ConfirmAsync(waiting.Token).ConfigureAwait(false);
            session.Attach(lost);
            var holding = new CancellationTokenSource();
            return new(session.Client, own, lost, holding, HoldAsync(joining, lost, holding.Token));
        }
        catch
        {
            // During an outage, the removal continues in the background.
            await ReleaseAsync(joining, lost).WaitAsync(s_withdrawalWait, session.Client.Time, CancellationToken.None)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }
    }

    private async Task HoldAsync(Task<KeyValue> joined, LossSignal lost, CancellationToken released)
    {
        using (var holding = CancellationTokenSource.CreateLinkedTokenSource(released, Ended))
        {
            await queue.WaitForLossAsync(await joined.ConfigureAwait(false), holding.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        lost.Fire(isUrgent: false);
        await ReleaseAsync(joined, lost).ConfigureAwait(false);
    }

    private async Task ReleaseAsync(Task<KeyValue> joining, LossSignal lost)
    {
        await ((Task)joining).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (joining.IsCompletedSuccessfully)
            await queue.RemoveAsync(joining.Result, Ended).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (queue.MayJoinLate)
        {
            queue.MayJoinLate = false;
            _ = session.Enter(name).SweepAsync();
        }
        _turn.Release();
        session.Exit(name, lost);
    }

    /// <summary>Removes the key whenever it appears between turns, until a late write has become improbable.</summary>
    private async Task SweepAsync()
    {
        using var timeout = new CancellationTokenSource(s_sweepTime, session.Client.Time);
        using var sweeping = CancellationTokenSource.CreateLinkedTokenSource(Ended, timeout.Token);
        await queue.FollowKeyAsync(queue.KeyOf(session.LeaseId), async found =>
        {
            if (found is null)
                return true;
            // A key that a caller is using is gone when its turn ends, and the removal then has no effect.
            await _turn.WaitAsync(sweeping.Token).ConfigureAwait(false);
            await queue.RemoveAsync(found, Ended).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _turn.Release();
            return true;
        }, sweeping.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        session.Exit(name);
    }
}
