using EtcdNet.Conformance.Protocol.Frames.Wire;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using Google.Protobuf;

namespace EtcdNet.Conformance.Protocol.Frames.Steps;

/// <summary>The gRPC client that steps use. It has one connection with a watch on <paramref name="key"/>.</summary>
/// <param name="connection">The connection under test.</param>
/// <param name="port">The kind of port that it is connected to.</param>
/// <param name="bystander">Another client of the same server.</param>
/// <param name="key">A key that no other connection uses.</param>
internal sealed class Caller(FrameConnection connection, Ports port, EtcdClient bystander, ByteString key)
{
    private readonly Call _watch = connection.NewCall();
    private int _events;
    private int _expectedEvents;

    public FrameConnection Connection => connection;

    public Ports Port => port;

    /// <summary>The source of the current step's choices.</summary>
    public Random Random { get; private set; } = new(0);

    /// <summary>The results of the current step's calls that must succeed if they succeed on etcd.</summary>
    public List<string> Results { get; private set; } = [];

    /// <summary>The round trips that the current step's large put has spent waiting for a window.</summary>
    public int Stalls { get; set; }

    public void BeginStep(int seed) => (Random, Results, Stalls) = (new Random(seed), [], 0);

    public T Pick<T>(params T[] choices) => choices[Random.Next(choices.Length)];

    public List<Field> Headers(Request request) =>
    [
        new(":method", "POST"), new(":scheme", port == Ports.Tls ? "https" : "http"), new(":path", request.Path),
        new(":authority", "localhost:2379"), new("content-type", "application/grpc"), new("te", "trailers"),
    ];

    /// <summary>Queues the headers of a new call.</summary>
    public Call Open(IEnumerable<Field> headers, HeaderStyle? style = null, bool isLast = false)
    {
        Call call = connection.NewCall();
        connection.QueueHeaders(call, headers, isLast, style ?? HeaderStyle.Usual, Random);
        return call;
    }

    /// <summary>Queues a DATA frame, after waiting for a window if necessary.</summary>
    public async Task SendAsync(Call call, byte[] bytes, bool isLast, int? padding = null)
    {
        Frame frame = Frame.Data(call.Id, bytes, isLast, padding);
        if (connection.Room(call) < frame.Payload.Length)
            await connection.WaitAsync(() => connection.Room(call) >= frame.Payload.Length);
        connection.Queue(frame);
    }

    /// <summary>Queues the headers and the message of a new call.</summary>
    public async Task<Call> StartAsync(Request request, bool isLast = true, HeaderStyle? style = null)
    {
        Call call = Open(Headers(request), style);
        await SendAsync(call, request.Body, isLast);
        return call;
    }

    /// <summary>Opens another watch, and waits until the server has created it.</summary>
    public async Task<Call> StartWatchAsync()
    {
        Call call = await StartAsync(Request.Watch, isLast: false);
        await connection.WaitAsync(() => call.Messages.Count > 0 || call.Result is not null);
        Results.Add(call.Result ?? Call.Ok);
        return call;
    }

    /// <summary>Waits until the server has ended the calls, with any result.</summary>
    public Task EndAsync(params Call[] calls) =>
        connection.WaitAsync(() => Array.TrueForAll(calls, static call => call.Result is not null));

    /// <summary>Waits for the calls, and records their results for the comparison.</summary>
    public async Task JudgeAsync(params Call[] calls)
    {
        await EndAsync(calls);
        Results.AddRange(calls.Select(static call => call.Result!));
    }

    /// <summary>Makes an ordinary call, after which the server has read all earlier frames.</summary>
    public Task RoundTripAsync() => RequireAsync(Request.Range);

    /// <summary>Lets the server catch up in half of the cases.</summary>
    public Task MaybePauseAsync() => Random.Next(2) == 0 ? RoundTripAsync() : Task.CompletedTask;

    public async Task OpenWatchAsync()
    {
        Request request = Request.WatchOf(key);
        connection.QueueHeaders(_watch, Headers(request), isLast: false, HeaderStyle.Usual, Random);
        await SendAsync(_watch, request.Body, isLast: false);
        await connection.WaitAsync(() => _watch.Messages.Count > 0 || _watch.Result is not null);
        await CheckAsync();
    }

    /// <summary>Requires that a put on this connection succeeds, and that the watch reports it.</summary>
    public async Task CheckAsync()
    {
        await RequireAsync(Request.PutOf(key, 1));
        await ReadEventsAsync(1);
    }

    /// <summary>Waits for the event of another client's put without writing, as is necessary within a frame.</summary>
    public async Task CheckSilentlyAsync()
    {
        Require((await bystander.PutAsync(new PutRequest { Key = key })).Status);
        await ReadEventsAsync(1);
    }

    /// <summary>Writes the queued frames, and stays silent until the watch reports that a lease has expired.</summary>
    public async Task OutliveLeaseAsync(int seconds)
    {
        await RoundTripAsync();
        GrpcReply<LeaseGrantResponse> lease = await bystander.LeaseGrantAsync(new LeaseGrantRequest { TTL = seconds });
        Require(lease.Status);
        // On a stalled machine, the lease can expire before the put, which serves the purpose as well.
        GrpcReply<PutResponse> put = await bystander.PutAsync(new PutRequest { Key = key, Lease = lease.Answer.ID });
        if (put.Status == GrpcStatus.NotFound)
            return;
        Require(put.Status);
        await ReadEventsAsync(2);
    }

    private static void Require(GrpcStatus status)
    {
        if (status != GrpcStatus.OK)
            throw new SequenceEndedException($"a call on another connection failed with {status}");
    }

    private async Task RequireAsync(Request request)
    {
        Call call = await StartAsync(request);
        await EndAsync(call);
        if (call.Result != Call.Ok)
            throw new SequenceEndedException($"the next ordinary call failed with {call.Result}");
    }

    private Task ReadEventsAsync(int count)
    {
        _expectedEvents += count;
        return connection.ReadUntilAsync(() =>
        {
            foreach (WatchResponse response in _watch.Messages.Select(WatchResponse.Parser.ParseFrom))
            {
                if (response.Canceled)
                    throw new SequenceEndedException($"the watch was cancelled: {response.CancelReason}");
                _events += response.Events.Count;
            }

            _watch.Messages.Clear();
            return _watch.Result is null
                ? _events >= _expectedEvents
                : throw new SequenceEndedException($"the watch ended with {_watch.Result}");
        });
    }
}
