using System.Diagnostics;
using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Usage;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Cli.Client;

/// <summary>
/// Reads the history of a key range up to a revision with a watch.
/// <para>
/// If the last change in the range is older than that revision, no event marks the end. A progress response does, but
/// etcd before 3.4.25 and 3.5.8 sends one even while the watcher lags. So progress is requested only after several
/// rounds without events. Each round lasts as long as etcd's interval for serving lagging watchers, and then creates
/// and cancels another watcher, which etcd cannot do while it reads history.
/// </para>
/// </summary>
internal sealed class HistoryReplay(ClientConnection connection, ByteString start, ByteString end, long revision)
{
    private const long ReplayId = 1;
    private const int QuietRounds = 5;

    private static readonly TimeSpan s_round = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan s_silenceMax = TimeSpan.FromMinutes(2);

    private long _lastId = ReplayId;
    private long _lastEventAt = Stopwatch.GetTimestamp();
    private int _quietRounds;
    private bool _awaitsResponse = true;

    /// <summary>Adds the changes after the table's compact revision. Call it once.</summary>
    /// <returns>0 on success, or the server's compact revision if it no longer has these changes.</returns>
    /// <exception cref="IOException">The server cancelled the watch or stopped responding.</exception>
    public async Task<long> RunAsync(UsageTable table, CancellationToken cancellation)
    {
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call = connection.OpenWatch(cancellation);
        var create = new WatchCreateRequest
        {
            Key = start, RangeEnd = end, WatchId = ReplayId, StartRevision = table.CompactRevision + 1,
            PrevKv = table.CompactRevision > 0, Fragment = true,
        };
        await call.SendAsync(new() { CreateRequest = create }, cancellation).ConfigureAwait(false);
        while (true)
        {
            Task<bool> next = call.ResponseStream.MoveNext(cancellation);
            while (await Task.WhenAny(next, Task.Delay(s_round, cancellation)).ConfigureAwait(false) != next)
            {
                cancellation.ThrowIfCancellationRequested();
                foreach (WatchRequest request in NextRound())
                    await call.SendAsync(request, cancellation).ConfigureAwait(false);
            }
            if (!await next.ConfigureAwait(false))
                throw new IOException("the server closed the watch that reads the history");
            WatchResponse response = call.ResponseStream.Current;
            if (response.CompactRevision > 0)
                return response.CompactRevision;
            if (response.Events.Count > 0 ? AddEvents(response, table) : HandleControl(response))
                return 0;
        }
    }

    private WatchRequest[] NextRound()
    {
        if (Stopwatch.GetElapsedTime(_lastEventAt) > s_silenceMax)
            throw new IOException("timed out while reading the history; --skip-history omits it");
        if (_awaitsResponse)
            return [];
        // The server ignores a progress request while the watcher lags, so it is repeated every round.
        if (_quietRounds >= QuietRounds)
            return [new WatchRequest { ProgressRequest = new WatchProgressRequest() }];
        _awaitsResponse = true;
        var create = new WatchCreateRequest
        {
            Key = start, WatchId = ++_lastId,
            Filters = { WatchCreateRequest.Types.FilterType.Noput, WatchCreateRequest.Types.FilterType.Nodelete },
        };
        var cancel = new WatchCancelRequest { WatchId = _lastId };
        return [new WatchRequest { CreateRequest = create }, new WatchRequest { CancelRequest = cancel }];
    }

    /// <summary>Handles a response without events. Returns true if the history is complete.</summary>
    private bool HandleControl(WatchResponse response)
    {
        if (response.Canceled && (response.Created || response.WatchId == ReplayId))
            throw new IOException($"cannot read the history: {response.CancelReason}");
        if (!response.Created && !response.Canceled)
            return _quietRounds >= QuietRounds && response.Header?.Revision >= revision;
        if (response.Canceled)
            _quietRounds++;
        if (response.Canceled || response.WatchId == ReplayId)
            _awaitsResponse = false;
        return false;
    }

    /// <summary>Adds the events of a response. Returns true if the history is complete.</summary>
    private bool AddEvents(WatchResponse response, UsageTable table)
    {
        _quietRounds = 0;
        _lastEventAt = Stopwatch.GetTimestamp();
        foreach (Event change in response.Events)
        {
            if (change.Kv.ModRevision > revision)
                return true;
            // The value at the compact revision has no event of its own.
            if (change.PrevKv is { } previous && table.LastRevisionOf(previous.Key) == 0)
                table.Add(previous, previous.ModRevision, isDeletion: false);
            table.Add(change.Kv, change.Kv.ModRevision, change.Type == Event.Types.EventType.Delete);
        }
        return !response.Fragment && response.Events[^1].Kv.ModRevision == revision;
    }
}
