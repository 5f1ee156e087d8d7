using EtcdNet.Core.Calls;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Runtime;
using EtcdNet.Transport;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Api.Rpc;

/// <summary>
/// Tracks the open connections that have made a call, and the recent slow requests. An ordinary request updates only
/// the <see cref="ConnectedClient"/> of its connection and takes no lock. Thread-safe.
/// </summary>
/// <param name="certificatesAreUsers">Whether client certificates are verified and identify users.</param>
/// <param name="time">The clock.</param>
internal sealed class ClientRegistry(bool certificatesAreUsers, TimeProvider time)
{
    private const int ClientsMax = 1000;
    private const int WatchesMax = 20;
    private const int SlowRequestsMax = 100;
    private const int KeyBytesMax = 128;
    private const int UserLengthMax = 128;
    private const int RequestLengthMax = 1024;

    // Beyond this size, a response lists no more watches. That keeps it below the 4 MiB that gRPC clients accept.
    private const int ListedBytesMax = 2 << 20;

    private readonly Lock _gate = new();
    private readonly HashSet<ConnectedClient> _clients = [];
    private readonly Queue<SlowRequest> _slow = new();
    private long _lastId;
    private long _closedRequests;
    private long _closedTicks;

    /// <summary>
    /// The number and total duration of the completed unary calls since startup, except those of the Inspection
    /// service. Neither value ever decreases.
    /// </summary>
    public (long Requests, double Seconds) Totals
    {
        get
        {
            lock (_gate)
            {
                long requests = _closedRequests, ticks = _closedTicks;
                foreach (ConnectedClient client in _clients)
                {
                    requests += client.TimedRequests;
                    ticks += client.Ticks;
                }
                return (requests, (double)ticks / TimeSpan.TicksPerSecond);
            }
        }
    }

    /// <summary>Registers the call's connection if it is new, and counts the request of a server stream.</summary>
    public void CallStarted(GrpcCall call)
    {
        if (call.Connection is { ObserverState: null } connection)
            Add(connection, new GrpcCallContext(call, certificatesAreUsers).CertificateUser ?? "");
        if (call.Method.Kind == MethodType.ServerStreaming)
            ConnectedClient.Of(call.Connection)?.Count(1);
    }

    /// <summary>Registers a connection, unless a concurrent call has already done so.</summary>
    /// <param name="connection">The connection.</param>
    /// <param name="user">The name in the verified client certificate, or empty.</param>
    public ConnectedClient Add(GrpcConnection connection, string user)
    {
        lock (_gate)
        {
            if (ConnectedClient.Of(connection) is { } known)
                return known;
            var client = new ConnectedClient(++_lastId, connection, user);
            connection.ObserverState = client;
            // A call can start after its connection has closed, and then no notification would remove the entry.
            if (!connection.IsClosed)
                _clients.Add(client);
            return client;
        }
    }

    /// <summary>Forgets a closed connection, but keeps its share of the <see cref="Totals"/>. Idempotent.</summary>
    public void Remove(GrpcConnection connection)
    {
        lock (_gate)
        {
            if (ConnectedClient.Of(connection) is not { } client)
                return;
            _clients.Remove(client);
            client.MoveTimedTo(ref _closedRequests, ref _closedTicks);
        }
    }

    /// <summary>Counts a completed unary call for its connection and for the <see cref="Totals"/>.</summary>
    public void CountTimed(GrpcConnection? connection, TimeSpan elapsed)
    {
        if (ConnectedClient.Of(connection) is not { } client)
            return;
        client.CountTimed(elapsed);
        // The call may have ended after its connection was removed.
        if (client.Connection.IsClosed)
            Remove(client.Connection);
    }

    /// <summary>Records a slow call that has just ended. Only the text that the log would show is kept.</summary>
    public void AddSlow(string method, string address, IMessage? request, GrpcStatus code, TimeSpan elapsed)
    {
        var slow = new SlowRequest
        {
            Time = WallClock.Now(time).ToUnixTimeMilliseconds(),
            Method = method,
            Seconds = elapsed.TotalSeconds,
            Address = address,
            Request = Truncate(SlowCalls.ContentOf(request) ?? "", RequestLengthMax),
            Status = code.ToString(),
        };
        lock (_gate)
        {
            if (_slow.Count == SlowRequestsMax)
                _slow.Dequeue();
            _slow.Enqueue(slow);
        }
    }

    /// <summary>Describes the busiest clients and the slow requests. The caller must authorize the request.</summary>
    public ClientsResponse Describe()
    {
        List<RankedClient> ranked = [];
        SlowRequest[] slow;
        lock (_gate)
        {
            // Copy the counters, because they must not change during the sort.
            foreach (ConnectedClient client in _clients)
                ranked.Add(new RankedClient(client, client.Requests));
            slow = _slow.ToArray();
        }
        ranked.Sort(static (left, right) => left.Requests == right.Requests
            ? left.Client.Id.CompareTo(right.Client.Id)
            : right.Requests.CompareTo(left.Requests));

        var response =
            new ClientsResponse { Time = WallClock.Now(time).ToUnixTimeMilliseconds(), Total = ranked.Count };
        int bytes = 0;
        for (int i = 0; i < Math.Min(ranked.Count, ClientsMax); i++)
        {
            ClientSummary summary = Summarize(ranked[i], bytes < ListedBytesMax ? WatchesMax : 0);
            bytes += summary.CalculateSize();
            response.Clients.Add(summary);
        }
        for (int i = slow.Length - 1; i >= 0; i--)
            response.SlowRequests.Add(slow[i]);
        return response;
    }

    private static ClientSummary Summarize(RankedClient ranked, int watchesMax)
    {
        ConnectedClient client = ranked.Client;
        var summary = new ClientSummary
        {
            Id = client.Id,
            Address = client.Connection.Peer,
            User = Truncate(client.User, UserLengthMax),
            UserAgent = client.Connection.UserAgent ?? "",
            ConnectedAt = client.Connection.OpenedAt.ToUnixTimeMilliseconds(),
            Requests = ranked.Requests,
        };
        foreach (IWatchList stream in client.WatchStreams())
            summary.WatchCount += stream.List(summary.Watches, watchesMax - summary.Watches.Count, KeyBytesMax);
        return summary;
    }

    private static string Truncate(string text, int lengthMax)
    {
        if (text.Length <= lengthMax)
            return text;
        int length = char.IsHighSurrogate(text[lengthMax - 1]) ? lengthMax - 1 : lengthMax;
        return string.Concat(text.AsSpan(0, length), "...");
    }

    private sealed class RankedClient(ConnectedClient client, long requests)
    {
        public ConnectedClient Client => client;

        public long Requests => requests;
    }
}
