using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Services;
using EtcdNet.Core.Watch;
using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Watch;

/// <summary>Receives serialized responses, checks that they parse, and records their shared buffers.</summary>
internal sealed class RawResponses : FakeResponses<WatchResponse>, IRawResponseStream
{
    private readonly List<byte> _begun = [];
    private long _missing;

    public ConcurrentQueue<ReadOnlyMemory<byte>> Bodies { get; } = new();

    public int Flushes { get; private set; }

    public async ValueTask WriteRawAsync(ReadOnlyMemory<byte> head, ReadOnlyMemory<byte> body, CancellationToken cancellation)
    {
        Assert.Equal(0, _missing);
        byte[] message = [.. head.Span, .. body.Span];
        await WriteAsync(WatchResponse.Parser.ParseFrom(message), cancellation);
        if (!body.IsEmpty)
            Bodies.Enqueue(body);
    }

    public ValueTask BeginRawAsync(ReadOnlyMemory<byte> head, long bodySize, CancellationToken cancellation)
    {
        Assert.Equal(0, _missing);
        _missing = bodySize;
        _begun.Clear();
        _begun.AddRange(head.Span);
        return ValueTask.CompletedTask;
    }

    public async ValueTask WritePartAsync(ReadOnlyMemory<byte> part, CancellationToken cancellation)
    {
        Assert.InRange(part.Length, 1, _missing);
        _missing -= part.Length;
        _begun.AddRange(part.Span);
        Bodies.Enqueue(part);
        if (_missing == 0)
            await WriteAsync(WatchResponse.Parser.ParseFrom([.. _begun]), cancellation);
    }

    public ValueTask FlushAsync(CancellationToken cancellation)
    {
        Flushes++;
        return ValueTask.CompletedTask;
    }
}

/// <summary>A watch service over a <see cref="FakeStore"/>.</summary>
internal sealed class WatchWorld : IDisposable
{
    public WatchWorld(
        WatchOptions? options = null, IWatchGuard? guard = null, FakeStore? store = null, long dataBytes = 1L << 40)
    {
        Budget = new MemoryBudget(2 * dataBytes, () => false, MemoryTime);
        Store = store ?? new FakeStore();
        Hub = new WatchHub(Store, options ?? new WatchOptions(), Budget, new(), MemoryTime);
        Store.Sink = Hub;
        Monitor = new LeaderMonitor(Consensus, Time, TimeSpan.FromSeconds(1));
        Service = new WatchService(Hub, Store, Headers, Monitor, Time, guard, Stopping.Token) { Diverged = default };
    }

    public MemoryBudget Budget { get; }

    /// <summary>The clock of the budget and the caches.</summary>
    public ManualTimeProvider MemoryTime { get; } = new();

    public FakeStore Store { get; }

    public WatchHub Hub { get; }

    public WatchService Service { get; }

    public LeaderMonitor Monitor { get; }

    public FakeHeaders Headers { get; } = new();

    public FakeConsensus Consensus { get; } = new();

    public ManualTimeProvider Time { get; } = new();

    public CancellationTokenSource Stopping { get; } = new();

    public WatchCall Open(bool raw = true, bool requireLeader = false) => new(this, raw, requireLeader);

    /// <summary>Advances the clock of the budget and the caches until a condition holds.</summary>
    public Task TickUntilAsync(Func<bool> condition, string what) => Deadline.UntilAsync(
        () =>
        {
            MemoryTime.Advance(TimeSpan.FromMilliseconds(500));
            return condition();
        },
        what);

    public void Dispose()
    {
        Stopping.Cancel();
        Monitor.Dispose();
        Stopping.Dispose();
    }
}

/// <summary>The client side of one Watch call.</summary>
[SuppressMessage("Design", "CA1001", Justification = "A token source without a timer holds nothing.")]
internal sealed class WatchCall
{
    private readonly FakeRequests<WatchRequest> _requests = new();
    private readonly CancellationTokenSource _cancel = new();

    public WatchCall(WatchWorld world, bool raw, bool requireLeader, MemoryAccount? account = null)
    {
        Responses = raw ? new RawResponses() : new FakeResponses<WatchResponse>();
        var context = new CallContext
        {
            Cancellation = _cancel.Token,
            RequireLeader = requireLeader,
            Memory = new MemoryReservation(account ?? world.Budget.Internal),
        };
        Ended = world.Service.WatchAsync(_requests, Responses, context);
    }

    public FakeResponses<WatchResponse> Responses { get; }

    public FakeRequests<WatchRequest> Requests => _requests;

    public Task Ended { get; }

    public void Leave() => _cancel.Cancel();

    public void Send(string key, string end = "", Action<WatchCreateRequest>? set = null)
    {
        var create = new WatchCreateRequest { Key = ByteString.CopyFromUtf8(key), RangeEnd = ByteString.CopyFromUtf8(end) };
        set?.Invoke(create);
        _requests.Send(new WatchRequest { CreateRequest = create });
    }

    /// <summary>Creates a watcher and returns the response.</summary>
    public async Task<WatchResponse> CreateAsync(string key, string end = "", Action<WatchCreateRequest>? set = null)
    {
        Send(key, end, set);
        WatchResponse answer = await NextAsync();
        Assert.True(answer.Created);
        return answer;
    }

    public void SendCancel(long id) =>
        _requests.Send(new WatchRequest { CancelRequest = new WatchCancelRequest { WatchId = id } });

    public void SendProgress() => _requests.Send(new WatchRequest { ProgressRequest = new WatchProgressRequest() });

    public async Task<WatchResponse> NextAsync()
    {
        Task<WatchResponse> next = Responses.NextAsync();
        if (await Task.WhenAny(next, Ended) == Ended)
            await Ended; // throws the error that ended the call
        return await next;
    }

    /// <summary>Returns the events of the next response, and asserts that it has some.</summary>
    public async Task<List<Event>> EventsAsync()
    {
        WatchResponse response = await NextAsync();
        Assert.NotEmpty(response.Events);
        return [.. response.Events];
    }

    /// <summary>
    /// Asserts that no response is pending. It sends a probe request, whose response would follow any queued response.
    /// </summary>
    public async Task NothingMoreAsync()
    {
        WatchResponse created = await CreateAsync("~probe~", set: static request => request.WatchId = long.MinValue);
        Assert.Equal(long.MinValue, created.WatchId);
        SendCancel(long.MinValue);
        Assert.True((await NextAsync()).Canceled);
    }
}
