using EtcdNet.Core.Calls;
using EtcdNet.Transport;

namespace EtcdNet.Api.Rpc;

/// <summary>
/// The statistics of one connection, stored as its <see cref="GrpcConnection.ObserverState"/>. Thread-safe.
/// </summary>
internal sealed class ConnectedClient(long id, GrpcConnection connection, string user)
{
    private volatile string _user = user;
    private long _untimedRequests;
    private long _timedRequests;
    private long _ticks;

    // Created for the first watch stream, and guarded by its own monitor.
    private HashSet<IWatchList>? _watchStreams;

    public long Id => id;

    public GrpcConnection Connection => connection;

    /// <summary>The last verified user name, or empty.</summary>
    public string User => _user;

    /// <summary>The number of calls and stream messages.</summary>
    public long Requests => Volatile.Read(ref _untimedRequests) + TimedRequests;

    /// <summary>The number of calls that <see cref="CountTimed"/> has recorded.</summary>
    public long TimedRequests => Volatile.Read(ref _timedRequests);

    /// <summary>The total duration of the <see cref="TimedRequests"/>, in <see cref="TimeSpan"/> ticks.</summary>
    public long Ticks => Volatile.Read(ref _ticks);

    /// <summary>Returns the statistics of a connection, or null if it has not made a call.</summary>
    public static ConnectedClient? Of(GrpcConnection? connection) => connection?.ObserverState as ConnectedClient;

    public void SetUser(string name)
    {
        // Read first, because the name rarely changes.
        if (_user != name)
            _user = name;
    }

    /// <summary>Counts requests that are not part of the member's totals.</summary>
    public void Count(int requests) => Interlocked.Add(ref _untimedRequests, requests);

    /// <summary>Counts a completed call and its duration.</summary>
    public void CountTimed(TimeSpan elapsed)
    {
        Interlocked.Add(ref _ticks, elapsed.Ticks);
        Interlocked.Increment(ref _timedRequests);
    }

    /// <summary>Moves <see cref="TimedRequests"/> and <see cref="Ticks"/> to the given sums.</summary>
    public void MoveTimedTo(ref long requests, ref long ticks)
    {
        requests += Interlocked.Exchange(ref _timedRequests, 0);
        ticks += Interlocked.Exchange(ref _ticks, 0);
    }

    public void Add(IWatchList stream)
    {
        if (Volatile.Read(ref _watchStreams) is null)
            Interlocked.CompareExchange(ref _watchStreams, [], null);
        HashSet<IWatchList> streams = _watchStreams!;
        lock (streams)
            streams.Add(stream);
    }

    public void Remove(IWatchList stream)
    {
        if (Volatile.Read(ref _watchStreams) is not { } streams)
            return;
        lock (streams)
            streams.Remove(stream);
    }

    /// <summary>Returns a copy of the open watch streams.</summary>
    public IWatchList[] WatchStreams()
    {
        if (Volatile.Read(ref _watchStreams) is not { } streams)
            return [];
        lock (streams)
            return [.. streams];
    }
}
