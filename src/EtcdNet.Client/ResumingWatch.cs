using System.Runtime.CompilerServices;
using EtcdNet.Protocol.Etcdserverpb;
using Grpc.Core;

namespace EtcdNet.Client;

/// <summary>
/// Watches a key range. After a disconnect it continues on the next endpoint, from the first revision that it has not
/// delivered. Fragmentation is not requested, so a response never ends within a revision.
/// </summary>
/// <param name="client">The client, whose watches share a <see cref="WatchStream"/>.</param>
/// <param name="range">The range and the start revision, which is zero for new events only.</param>
/// <param name="interrupted">Receives the reason once for each interruption.</param>
/// <param name="cancellation">Cancels the watcher, even while no response is being read.</param>
internal sealed class ResumingWatch(
    ClusterClient client, WatchCreateRequest range, Action<string> interrupted, CancellationToken cancellation)
    : IDisposable
{
    /// <summary>The reason of the cancellation that reports a restore.</summary>
    public const string Restored = "the cluster has been restored or replaced";

    private const long RescannedRevisionsMax = 10_000;

    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(500);

    private WatchFeed? _feed;
    private CancellationTokenRegistration _canceling;

    // The range has no undelivered event up to this revision. With a history check, the watch skips to it only to get
    // past a compaction or to shorten a long scan, because an unnoticed restore may have put events there.
    private long _completeThrough;

    /// <summary>
    /// Makes the watch fit to run unattended. It reports a restore as a compaction, follows the progress of a quiet
    /// range, outlasts overload, and throws any other cancellation. Without this, it sends nothing but its creation.
    /// </summary>
    public HistoryCheck? History { get; init; }

    /// <summary>Whether the client waits for members indefinitely, as it does after the creation.</summary>
    public bool HasStarted { get; set; }

    /// <summary>The first revision that has not been delivered.</summary>
    public long NextRevision { get; private set; } = range.StartRevision;

    /// <summary>The number of responses that have arrived but have not been read.</summary>
    public int Backlog => _feed?.Count ?? 0;

    /// <summary>Whether a failure would persist, however long a watch waits.</summary>
    public static bool IsFinal(StatusCode code) =>
        code is StatusCode.PermissionDenied or StatusCode.InvalidArgument or StatusCode.Aborted;

    /// <summary>Returns the next response: a creation, events, progress, or a final cancellation.</summary>
    /// <exception cref="ClientCallException">The watch cannot start, or the member rejects the stream.</exception>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<WatchResponse> NextAsync()
    {
        while (true)
        {
            try
            {
                WatchResponse? response = _feed is null
                    ? await CreateAsync().ConfigureAwait(false)
                    : await _feed.ReadAsync().ConfigureAwait(false);
                if (response is null)
                    Drain();
                else if (Accept(response))
                    return response;
            }
            catch (ClientCallException error) when (History is not null && HasStarted && !IsFinal(error.StatusCode))
            {
                await PauseAsync(error.Message).ConfigureAwait(false);
            }
            catch (RpcException error) when (error is not ClientCallException)
            {
                await PauseAsync(Leave(error)).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Asks for a progress response, unless the watch is reconnecting. It can overlap a read.</summary>
    public void RequestProgress() => _feed?.Stream.RequestProgress();

    /// <summary>Returns the error for a cancellation that is not due to a compaction.</summary>
    public ClientCallException ErrorOf(WatchResponse canceled, StatusCode code = StatusCode.Aborted) => new(
        code, $"watch was canceled: {canceled.CancelReason}{client.Options.RejectionAdvice(canceled.CancelReason)}");

    /// <summary>Cancels the watcher.</summary>
    public void Dispose()
    {
        _canceling.Dispose();
        _feed?.Dispose();
        _feed = null;
    }

    /// <summary>Moves the position past a response. Returns false if the response is not to be delivered.</summary>
    private bool Accept(WatchResponse response)
    {
        if (response.Canceled)
        {
            // The reason has the form "rpc error: code = NAME desc = TEXT".
            if (History is not null && response.CompactRevision == 0)
            {
                throw ErrorOf(response, response.CancelReason.Split(' ') is ["rpc", _, _, _, var name, ..]
                    && Enum.TryParse(name, out StatusCode code) ? code : StatusCode.Aborted);
            }
            if (_feed is null || response.CompactRevision == 0)
                return true;
            Drain();
            if (_completeThrough < Math.Max(NextRevision, response.CompactRevision - 1))
                return true;
            NextRevision = _completeThrough + 1;
            return false;
        }
        HasStarted = true;
        History?.Note(response);
        if (response.Events.Count > 0)
        {
            // An etcd member that was behind can send events from before the start revision.
            while (response.Events is [var first, ..] && first.Kv.ModRevision < NextRevision)
                response.Events.RemoveAt(0);
            NextRevision = response.Events is [.., var last] ? last.Kv.ModRevision + 1 : NextRevision;
            return response.Events.Count > 0;
        }
        // Past events can still follow a creation, and in old releases of etcd also requested progress.
        if (response.Created ? NextRevision > 0 : response.WatchId == WatchStream.AllWatchers)
            return true;
        _completeThrough = Math.Max(_completeThrough, response.Header?.Revision ?? 0);
        if (response.Created || History is null)
            NextRevision = Math.Max(NextRevision, _completeThrough + 1);
        return true;
    }

    private async Task<WatchResponse?> CreateAsync()
    {
        WatchCreateRequest create = range.Clone();
        create.StartRevision = NextRevision;
        // Progress notifications keep the revision of a quiet range ahead of compaction.
        create.ProgressNotify = true;
        WatchResponse? created = await RunAsync(member => OpenAsync(member, create)).ConfigureAwait(false);
        if (History is null || created is not { Canceled: false }
            || await History.PassesAsync(created.Header, create, ReadAsync).ConfigureAwait(false))
        {
            return created;
        }
        Dispose();
        return new() { Canceled = true, CompactRevision = created.Header.Revision, CancelReason = Restored };
    }

    private Task<RangeResponse> ReadAsync(RangeRequest request) =>
        RunAsync(member => member.CallAsync(EtcdMethods.Range, request, cancellation));

    private Task<T> RunAsync<T>(Func<ClientConnection, Task<T>> operation) =>
        client.RunAsync(operation, HasStarted ? TimeSpan.MaxValue : client.WaitForMembers, cancellation);

    private Task<WatchResponse?> OpenAsync(ClientConnection member, WatchCreateRequest create)
    {
        Dispose();
        WatchFeed feed = _feed =
            WatchStream.Add(member, create, client.Options.LogsIn, History is not null, cancellation);
        _canceling = cancellation.Register(feed.Dispose);
        return feed.ReadAsync().AsTask();
    }

    /// <summary>Abandons a feed whose responses have all been delivered.</summary>
    private void Drain()
    {
        _completeThrough = Math.Max(_completeThrough, _feed!.CompleteThrough);
        NextRevision = Math.Max(NextRevision, _completeThrough - RescannedRevisionsMax);
        History?.Note(_completeThrough);
        Dispose();
    }

    /// <summary>Leaves the member of a broken stream, and returns the reason.</summary>
    private string Leave(RpcException error)
    {
        ClientConnection member = _feed!.Stream.Member;
        Drain();
        ObjectDisposedException.ThrowIf(client.Closing.IsCancellationRequested, client);
        // Advice about TLS and addresses does not apply to a connection that has worked.
        string message = error.Status.DebugException is not null || error.StatusCode == StatusCode.Cancelled
            ? $"{member.Endpoint}: the connection was lost"
            : client.Options.Describe(error, member.Endpoint);
        if (CallErrors.IsUnavailable(error))
            client.Leave(member);
        else if (error.StatusCode != StatusCode.Unauthenticated && (History is null || IsFinal(error.StatusCode)))
            throw new ClientCallException(error.StatusCode, message) { Cause = error };
        return message;
    }

    private Task PauseAsync(string reason)
    {
        Dispose();
        interrupted($"{reason}. Resuming from revision {NextRevision}");
        return Task.Delay(s_pause, client.Options.Time, cancellation);
    }
}
