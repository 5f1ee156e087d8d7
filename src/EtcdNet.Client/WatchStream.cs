using System.Runtime.CompilerServices;
using System.Threading.Channels;
using EtcdNet.Protocol.Etcdserverpb;
using Grpc.Core;

namespace EtcdNet.Client;

/// <summary>
/// The stream that the watches of a connection share. It never waits for a reader: a watcher whose feed is full is
/// canceled. It ends with its last watcher, and leaves it to <see cref="ResumingWatch"/> to reconnect.
/// </summary>
internal sealed class WatchStream
{
    /// <summary>The watch ID of the response to a progress request.</summary>
    public const long AllWatchers = -1;

    private static readonly TimeSpan s_progressInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_lastProgressWait = TimeSpan.FromMilliseconds(250);

    // In earlier releases, the response to a progress request can overtake events.
    private static readonly Version s_orderedProgress = new(3, 5, 13);
    private static readonly ConditionalWeakTable<ClientConnection, WatchStream> s_current = [];

    private readonly Lock _gate = new();
    private readonly Channel<WatchRequest> _requests = Channel.CreateUnbounded<WatchRequest>();
    private readonly TaskCompletionSource _retired = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // A member answers creations in order, and a rejection has no watch ID.
    private readonly Queue<WatchFeed> _creating = new();
    private readonly Dictionary<long, WatchFeed> _feeds = [];
    private readonly AsyncDuplexStreamingCall<WatchRequest, WatchResponse> _call;
    private readonly Grpc.Core.Metadata _headers;
    private readonly bool _logsIn;
    private readonly bool _tracksProgress;
    private int _openFeeds;
    private volatile Version? _version;

    private WatchStream(ClientConnection member, bool logsIn, bool tracksProgress)
    {
        (Member, _headers, _logsIn, _tracksProgress) = (member, member.Headers, logsIn, tracksProgress);
        _call = member.OpenWatch(CancellationToken.None);
    }

    public ClientConnection Member { get; }

    /// <summary>Creates a watcher on the connection's stream.</summary>
    /// <param name="member">The connection.</param>
    /// <param name="create">The request.</param>
    /// <param name="logsIn">Whether a rejected token can be renewed.</param>
    /// <param name="tracksProgress">Whether a new stream maintains <see cref="WatchFeed.CompleteThrough"/>.</param>
    /// <param name="cancellation">Fails the reads of the feed.</param>
    public static WatchFeed Add(
        ClientConnection member, WatchCreateRequest create, bool logsIn, bool tracksProgress,
        CancellationToken cancellation)
    {
        lock (s_current)
        {
            if (s_current.TryGetValue(member, out var stream) && stream.TryAdd(create, cancellation) is { } feed)
                return feed;
            s_current.AddOrUpdate(member, stream = new(member, logsIn, tracksProgress));
            feed = stream.Enqueue(create, cancellation);
            _ = Task.Run(stream.RunAsync, CancellationToken.None);
            return feed;
        }
    }

    public void RequestProgress() => _requests.Writer.TryWrite(new() { ProgressRequest = new() });

    /// <summary>Ends a feed, and cancels its watcher as soon as that has an ID.</summary>
    public void Remove(WatchFeed feed, RpcException? error = null)
    {
        lock (_gate)
        {
            if (feed.Creation is { Id: var id } && _feeds.Remove(id, out _))
                _requests.Writer.TryWrite(new() { CancelRequest = new() { WatchId = id } });
            feed.Creation = null;
            if (feed.HasEnded)
                return;
            feed.End(error);
            if (--_openFeeds == 0)
                End(null);
        }
    }

    private WatchFeed? TryAdd(WatchCreateRequest create, CancellationToken cancellation)
    {
        lock (_gate)
        {
            // The token of a stream is fixed, and a member checks it for each new watcher.
            if (_headers != Member.Headers)
                _retired.TrySetResult();
            return _retired.Task.IsCompleted ? null : Enqueue(create, cancellation);
        }
    }

    private WatchFeed Enqueue(WatchCreateRequest create, CancellationToken cancellation)
    {
        var feed = new WatchFeed(this, cancellation);
        _openFeeds++;
        _creating.Enqueue(feed);
        _requests.Writer.TryWrite(new() { CreateRequest = create });
        return feed;
    }

    private void End(RpcException? error)
    {
        lock (_gate)
        {
            foreach (WatchFeed feed in _creating.Concat(_feeds.Values))
                feed.End(error);
            _creating.Clear();
            _feeds.Clear();
            _retired.TrySetResult();
            if (_requests.Writer.TryComplete())
                ThreadPool.UnsafeQueueUserWorkItem(static call => call.Dispose(), _call, preferLocal: false);
        }
    }

    private async Task RunAsync()
    {
        _ = ReceiveAsync(_call.ResponseStream.MoveNext());
        _ = TrackProgressAsync();
        // A write fails only if the call has ended, and the response stream then reports the status.
        await foreach (WatchRequest request in _requests.Reader.ReadAllAsync().ConfigureAwait(false))
            await _call.SendAsync(request, default).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Asks for progress regularly. Moves the watchers to the next stream when this one is retired.</summary>
    private async Task TrackProgressAsync()
    {
        do
        {
            await _retired.Task.WaitAsync(s_progressInterval, Member.Time)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (_tracksProgress && _version is null && _feeds.Count > 0)
            {
                Task<StatusResponse> status = Member.CallAsync(EtcdMethods.Status, new(), default);
                await ((Task)status).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (status.IsCompletedSuccessfully)
                    _version = Version.TryParse(status.Result.Version.Split('-')[0], out var parsed) ? parsed : new();
            }
            if (_version >= s_orderedProgress)
                RequestProgress();
        }
        while (!_retired.Task.IsCompleted);
        await Task.Delay(s_lastProgressWait, Member.Time).ConfigureAwait(false);
        End(null);
    }

    private async Task ReceiveAsync(Task<bool> next)
    {
        await ((Task)next).ConfigureAwait(ConfigureAwaitOptions.ForceYielding | ConfigureAwaitOptions.SuppressThrowing);
        TaskCompletionSource? reader = null;
        try
        {
            while (await next.ConfigureAwait(false))
            {
                reader = Dispatch(_call.ResponseStream.Current);
                next = _call.ResponseStream.MoveNext();
                if (reader is not null && !next.IsCompleted)
                {
                    // The next response arrives on another thread, so the reader can have this one, even if it blocks.
                    // That saves a thread switch for each event.
                    _ = ReceiveAsync(next);
                    reader.SetResult();
                    return;
                }
                WatchFeed.Wake(reader);
            }
            End(new(new Status(StatusCode.Unavailable, "the server ended the watch")));
        }
        catch (Exception error)
        {
            WatchFeed.Wake(reader);
            End(error as RpcException ?? new(new Status(StatusCode.Unavailable, error.Message, error)));
        }
    }

    /// <summary>Adds a response to its feed. Returns a reader to resume.</summary>
    private TaskCompletionSource? Dispatch(WatchResponse response)
    {
        response.Canceled |= response.CompactRevision != 0;
        lock (_gate)
        {
            if (response is { WatchId: AllWatchers, Created: false, Canceled: false })
            {
                DispatchProgress(response);
                return null;
            }
            WatchFeed? feed;
            if (response.Created ? !_creating.TryDequeue(out feed) : !_feeds.TryGetValue(response.WatchId, out feed))
                return null;
            if (response is { Created: true, Canceled: false })
            {
                feed.Creation = (response.WatchId, response.Header?.Revision ?? 0);
                _feeds[response.WatchId] = feed;
            }
            bool needsLogin = response.Canceled && _logsIn && CallErrors.NeedsLogin(response.CancelReason);
            if (needsLogin)
                _retired.TrySetResult();
            bool isDropped = needsLogin || feed.HasEnded || feed.IsFull;
            TaskCompletionSource? reader = isDropped ? null : feed.Add(response);
            if (isDropped || response.Canceled)
                Remove(feed, needsLogin ? new(new Status(StatusCode.Unauthenticated, response.CancelReason)) : null);
            return reader;
        }
    }

    private void DispatchProgress(WatchResponse progress)
    {
        foreach (WatchFeed feed in _feeds.Values)
        {
            if (!_tracksProgress)
                WatchFeed.Wake(feed.Add(progress));
            // etcd can send a progress response after the creation of a watcher that it does not cover.
            else if (_version >= s_orderedProgress && progress.Header.Revision > feed.Creation?.Revision)
                feed.CompleteThrough = progress.Header.Revision;
        }
    }
}
