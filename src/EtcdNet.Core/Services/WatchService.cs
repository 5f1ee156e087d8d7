using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus.Stalls;
using EtcdNet.Core.Watch;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.Core.Services;

/// <summary>
/// Implements etcdserverpb.Watch. A stream carries many watchers, and each gets its events in revision order without
/// gaps or duplicates.
/// </summary>
/// <param name="hub">The source of events.</param>
/// <param name="history">The hub's history, from which previous pairs are read.</param>
/// <param name="headers">Creates response headers.</param>
/// <param name="leader">Closes streams that require a leader when there is none.</param>
/// <param name="time">The clock for progress notifications.</param>
/// <param name="guard">Checks permissions; null allows everything.</param>
/// <param name="stopping">Cancelled when the server stops. Streams then fail with Unavailable.</param>
public sealed class WatchService(
    WatchHub hub, IHistory history, IHeaderSource headers, LeaderMonitor leader, TimeProvider time,
    IWatchGuard? guard, CancellationToken stopping)
{
    /// <summary>Cancelled when the member's revisions can no longer be trusted.</summary>
    public required CancellationToken Diverged { get; init; }

    /// <summary>
    /// Serves one stream until the client disconnects. If <paramref name="responses"/> is also an
    /// <see cref="IRawResponseStream"/>, serialized events are shared between watchers.
    /// </summary>
    /// <exception cref="EtcdException">
    /// Stopped, NoLeader if the client requires a leader, or WatchCanceled if the client disconnected during a write.
    /// </exception>
    public async Task WatchAsync(
        IRequestStream<WatchRequest> requests, IResponseStream<WatchResponse> responses, CallContext context)
    {
        if (context.RequireLeader && !leader.HasLeader)
            throw context.NoLeaderError.ToException();
        var lost = new CancellationTokenSource(); // not disposed: the monitor may cancel it while the stream ends
        CancellationToken redirected = context.Redirected;
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(
            context.Cancellation, stopping, lost.Token, redirected);
        using IDisposable? registration = context.RequireLeader ? leader.Register(lost.Cancel) : null;
        using var session = new WatchSession(hub, headers, guard, time, context);
        context.WatchStreamOpened(session);
        try
        {
            await session.RunAsync(
                requests, new WatchResponseWriter(responses, headers, history, hub), ended, Diverged);
            if (!context.Cancellation.IsCancellationRequested)
                ended.Token.ThrowIfCancellationRequested();
        }
        catch (Exception) when (stopping.IsCancellationRequested)
        {
            throw EtcdError.Stopped.ToException();
        }
        // The other members may have a leader. A client that reopens the stream here gets NoLeaderError then.
        catch (Exception) when (
            redirected.IsCancellationRequested || (lost.IsCancellationRequested && context.IsReopened))
        {
            throw MemberProgress.Error.ToException();
        }
        catch (Exception) when (lost.IsCancellationRequested)
        {
            throw EtcdError.NoLeader.ToException();
        }
        catch (Exception) when (context.Cancellation.IsCancellationRequested)
        {
            throw EtcdError.WatchCanceled.ToException();
        }
        finally
        {
            context.WatchStreamClosed(session);
        }
    }
}
