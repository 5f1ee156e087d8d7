using System.Buffers;
using System.Collections.Concurrent;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Services;
using EtcdNet.Core.Tests.Backups;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Operations.Backups;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Runtime;
using Google.Protobuf;
using static EtcdNet.Protocol.Etcdserverpb.RangeRequest.Types;

namespace EtcdNet.Core.Tests.Scheduling;

/// <summary>A member with one lease and enough keys for a heavy read. Revision 2 has only the first few.</summary>
public sealed class ManyKeys : IAsyncLifetime
{
    public const int Count = 25_000;

    internal ClusterWorld World { get; } = new(1) { RequestTimeout = Deadline.Limit };

    public async ValueTask InitializeAsync()
    {
        await World.StartAllAsync();
        await World[1].Services.Lease.LeaseGrantAsync(new() { ID = 1, TTL = 3600 }, new CallContext());
        await PutAsync(World[1], "k", Count, lease: 1);
        await ClusterWorld.PutAsync(World[1], "large", new string('v', 100_000));
        string deep = string.Concat(Enumerable.Repeat("/d", 20));
        for (int i = 0; i < 60; i++)
            await World[1].V2.DoAsync(new() { Method = "PUT", Path = $"/1/{i}{deep}" }, CancellationToken.None);
    }

    internal static async Task PutAsync(RunningMember member, string prefix, int count, long lease)
    {
        foreach (int[] numbers in Enumerable.Range(0, count).Chunk(125))
        {
            var txn = new TxnRequest();
            txn.Success.AddRange(numbers.Select(number => new RequestOp
            {
                RequestPut = new() { Key = ByteString.CopyFromUtf8($"{prefix}{number:d5}"), Lease = lease },
            }));
            await member.Services.Kv.TxnAsync(txn, new CallContext());
        }
    }

    public ValueTask DisposeAsync() => World.DisposeAsync();
}

/// <summary>Tests that long calls wait in the lane for their length, and that shorter calls pass them.</summary>
public sealed class LongCallTests(ManyKeys keys) : StartsInPool, IClassFixture<ManyKeys>
{
    private const int MediumCount = LongWork.ShortItemsMax + 1;

    private static readonly Dictionary<string, (Lane Lane, Call Run)> s_calls = new()
    {
        ["list"] = (Medium, (m, c) => ListAsync(m, All(), c)),
        ["sorted list"] = (Heavy, (m, c) => ListAsync(m, Newest("l"), c)),
        ["short sorted list"] = (Medium, (m, c) => ListAsync(m, Newest("k05"), c)),
        ["filtered list"] = (Heavy, (m, c) => ListAsync(m, All(r => r.MinModRevision = 1 << 20), c)),
        ["list by value"] = (Heavy, (m, c) => ListAsync(m, All(r => r.SortTarget = SortTarget.Value), c)),
        ["first by value"] = (Heavy, (m, c) => ListAsync(
            m, All(r => (r.SortTarget, r.Limit, r.RangeEnd) = (SortTarget.Value, 1, Text("k05"))), c)),
        ["past count"] = (Medium, (m, c) => ListAsync(m, All(r => (r.CountOnly, r.Revision) = (true, 2)), c)),
        ["stream"] = (Medium, (m, c) =>
            m.Services.Kv.RangeStreamAsync(All(), new FakeResponses<RangeStreamResponse>(), c)),
        ["many reads"] = (Heavy, (m, c) => TxnAsync(m, c, new()
        {
            Success = { Enumerable.Repeat(new RequestOp { RequestRange = Newest("k005") }, 100) },
        })),
        ["nested comparison"] = (Heavy, (m, c) => TxnAsync(m, c, new()
        {
            Failure =
            {
                new RequestOp
                {
                    RequestTxn = new() { Compare = { new Compare { Key = Text("k"), RangeEnd = Text("l") } } },
                },
            },
        })),
        ["many counts"] = (Medium, (m, c) => TxnAsync(m, c, Repeat(
            new() { RequestTxn = Repeat(new() { RequestRange = All(r => r.CountOnly = true) }, 50) }, 50))),
        ["large values compared"] = (Medium, (m, c) => TxnAsync(m, c, new()
        {
            Compare =
            {
                Enumerable.Repeat(new Compare { Key = Text("large"), Target = Compare.Types.CompareTarget.Value }, 50),
            },
        })),
        ["write with a read"] = (Heavy, (m, c) => TxnAsync(m, c, new()
        {
            Success = { new RequestOp { RequestRange = Newest("l") } },
            Failure = { new RequestOp { RequestPut = new() { Key = Text("w") } } },
        })),
        ["keys of a lease"] = (Heavy, (m, c) =>
            m.Services.Lease.LeaseTimeToLiveAsync(new() { ID = 1, Keys = true }, c).AsTask()),
        ["leases"] = (Medium, (m, c) => m.Services.Lease.LeaseLeasesAsync(new(), c).AsTask()),
        ["hash"] = (Scans, (m, c) => m.Services.Maintenance.HashAsync(new(), c).AsTask()),
        ["hash of keys"] = (Scans, (m, c) => m.Services.Maintenance.HashKvAsync(new(), c).AsTask()),
        ["snapshot"] = (Scans, (m, c) =>
            m.Services.Maintenance.SnapshotAsync(new(), new FakeResponses<SnapshotResponse>(), c)),
        ["browse"] = (Medium, (m, c) => m.Keys.BrowseAsync(new(), c).AsTask()),
        ["key history"] = (Medium, (m, c) => m.Keys.KeyHistoryAsync(new() { Key = Text("k") }, c).AsTask()),
        ["usage"] = (Scans, (m, c) => m.Keys.UsageAsync(new(), c).AsTask()),
        ["v2 tree"] = (Heavy, (m, c) =>
            m.V2.DoAsync(new() { Method = "GET", Path = "/1", Recursive = true }, c.Cancellation).AsTask()),
        ["watch"] = (Medium, CatchUpAsync),
        ["previous values"] = (Medium, WatchDeletionAsync),
        ["compressed backup"] = (Medium, CompressAsync),
    };

    private delegate LongWork Lane(WorkLanes lanes);

    private delegate Task Call(RunningMember member, CallContext call);

    public static TheoryData<string> Calls => [.. s_calls.Keys];

    private RunningMember Member => keys.World[1];

    [Theory]
    [MemberData(nameof(Calls))]
    public async Task A_long_call_waits_in_its_lane_while_shorter_calls_pass(string name)
    {
        (Lane choose, Call run) = s_calls[name];
        LongWork lane = choose(Member.Lanes);
        Task call;
        using (await FullLane.OfAsync(lane))
        {
            call = run(Member, new CallContext());
            await keys.World.UntilAsync(() => lane.Waiting > 0 || call.IsCompleted, "the call is queued");
            await ShortCallsAsync().WaitAsync(Deadline.Limit);
            if (lane != Member.Lanes.Medium)
                await ListAsync(Member, All(), new CallContext()).WaitAsync(Deadline.Limit);
            Assert.False(call.IsCompleted);
        }
        await call.WaitAsync(Deadline.Limit);
    }

    [Fact]
    public async Task The_long_work_of_another_member_in_the_process_delays_no_call()
    {
        await using var other = new ClusterWorld(1);
        await other.StartAllAsync();
        using FullLane full = await FullLane.OfAsync(other[1].Lanes.Medium);
        RangeResponse list = await ListAsync(Member, All(), new CallContext()).WaitAsync(Deadline.Limit);
        Assert.Equal(ManyKeys.Count, list.Kvs.Count);
    }

    [Fact]
    public async Task A_queued_read_holds_no_memory_and_ends_when_it_is_cancelled()
    {
        using FullLane full = await FullLane.OfAsync(Member.Lanes.Heavy);
        using var cancellation = new CancellationTokenSource();
        var call = new CallContext { Cancellation = cancellation.Token };
        Task read = ListAsync(Member, Newest("l"), call);
        Assert.Equal((1, 0L), (Member.Lanes.Heavy.Waiting, call.Memory.Bytes));
        await cancellation.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => read.WaitAsync(Deadline.Limit));
        Assert.Equal(0, Member.Machine.Store.Pins.Count);
    }

    [Fact]
    public async Task A_lease_that_is_revoked_while_its_keys_wait_to_be_listed_is_not_reported_alive_and_empty()
    {
        LeaseService leases = Member.Services.Lease;
        await leases.LeaseGrantAsync(new() { ID = 2, TTL = 3600 }, new CallContext());
        await ManyKeys.PutAsync(Member, "x", MediumCount, lease: 2);
        Task<LeaseTimeToLiveResponse> listing;
        using (await FullLane.OfAsync(Member.Lanes.Medium))
        {
            listing = leases.LeaseTimeToLiveAsync(new() { ID = 2, Keys = true }, new CallContext()).AsTask();
            await keys.World.UntilAsync(() => Member.Lanes.Medium.Waiting > 0, "the call is queued");
            await leases.LeaseRevokeAsync(new() { ID = 2 }, new CallContext());
        }
        Assert.Equal(-1, (await listing.WaitAsync(Deadline.Limit)).TTL);
    }

    [Fact]
    public async Task Small_reads_complete_on_the_calling_thread()
    {
        RangeRequest[] reads =
        [
            new() { Key = Text("k00001"), Serializable = true }, All(r => r.Limit = 10), All(r => r.CountOnly = true),
            Newest("k001"), All(r => (r.RangeEnd, r.Revision) = (Text("k0001"), 2)),
        ];
        foreach (RangeRequest read in reads)
        {
            Assert.True(ListAsync(Member, read, new CallContext()).IsCompletedSuccessfully);
            var txn = new TxnRequest { Success = { new RequestOp { RequestRange = read } } };
            Task<TxnResponse> answer = TxnAsync(Member, new CallContext(), txn);
            Assert.True(answer.IsCompletedSuccessfully);
            Assert.NotEqual(0, (await answer).Responses[0].ResponseRange.Count);
        }
    }

    [Fact]
    public async Task A_sorted_list_that_scans_for_each_batch_is_complete()
    {
        RangeRequest request = All(r => (r.SortTarget, r.SortOrder) = (SortTarget.Mod, SortOrder.Descend));
        RangeResponse list = await ListAsync(Member, request, new CallContext());
        Assert.Equal(ManyKeys.Count, list.Kvs.Count);
        Assert.Equal(await Member.Services.Kv.RangeAsync(request, new CallContext()), list);
    }

    [Fact]
    public async Task Only_a_few_small_reads_wait_for_the_disk_outside_a_lane()
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        for (int i = 0; i < 200; i++)
            await ClusterWorld.PutAsync(world[1], $"k{i}", new string('v', i == 0 ? 1 : 100_000));
        var lanes = new ConcurrentQueue<LongWork?>();
        var isReader = new AsyncLocal<bool>();
        var released = new TaskCompletionSource();
        world.DiskOf(1).DelayRead = () =>
        {
            if (!isReader.Value || released.Task.IsCompleted)
                return;
            lanes.Enqueue(LongWork.Current);
            released.Task.Wait(Deadline.Limit);
        };
        List<Task<string?>> reads = [];
        try
        {
            while (reads.Count <= ReadLanes.InlineReadsMax)
            {
                reads.Add(Task.Factory
                    .StartNew(ReadAsync, default, TaskCreationOptions.LongRunning, TaskScheduler.Default).Unwrap());
                await world.UntilAsync(() => lanes.Count == reads.Count, "the read waits for the disk");
            }
            Assert.Equal([.. new LongWork?[ReadLanes.InlineReadsMax], world[1].Lanes.Medium], lanes);
            Assert.True(ClusterWorld.GetAsync(world[1], "missing", serializable: true).IsCompletedSuccessfully);
        }
        finally
        {
            released.SetResult();
        }
        Assert.All(await Task.WhenAll(reads), static value => Assert.Equal("v", value));

        Task<string?> ReadAsync()
        {
            isReader.Value = true;
            return ClusterWorld.GetAsync(world[1], "k0", serializable: true);
        }
    }

    [Fact]
    public async Task Only_a_few_watches_wait_for_a_previous_value_outside_a_lane()
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        for (int i = 0; i <= ReadLanes.InlineReadsMax; i++)
            await ClusterWorld.PutAsync(world[1], $"k{i}", "old");
        for (int i = 0; i < 200; i++)
            await ClusterWorld.PutAsync(world[1], $"filler{i}", new string('v', 100_000));
        var lanes = new ConcurrentQueue<LongWork?>();
        var isReader = new AsyncLocal<bool>();
        var released = new TaskCompletionSource();
        world.DiskOf(1).DelayRead = () =>
        {
            if (!isReader.Value || released.Task.IsCompleted)
                return;
            lanes.Enqueue(LongWork.Current);
            released.Task.Wait(Deadline.Limit);
        };
        List<Task> watches = [];
        try
        {
            while (watches.Count <= ReadLanes.InlineReadsMax)
            {
                watches.Add(WatchAsync($"k{watches.Count}"));
                await world.UntilAsync(() => lanes.Count == watches.Count, "the watch waits for the disk");
            }
            Assert.Equal([.. new LongWork?[ReadLanes.InlineReadsMax], world[1].Lanes.Medium], lanes);
        }
        finally
        {
            released.SetResult();
        }
        await Task.WhenAll(watches);

        async Task WatchAsync(string key)
        {
            (FakeRequests<WatchRequest> requests, FakeResponses<WatchResponse> responses) = (new(), new());
            using var ended = new CancellationTokenSource();
            isReader.Value = true;
            Task watch = world[1].Services.Watch.WatchAsync(requests, responses, new() { Cancellation = ended.Token });
            isReader.Value = false;
            requests.Send(new() { CreateRequest = new() { Key = Text(key), PrevKv = true } });
            Assert.True((await responses.NextAsync()).Created);
            await ClusterWorld.PutAsync(world[1], key, "new");
            Assert.Equal(Text("old"), Assert.Single((await responses.NextAsync()).Events).PrevKv.Value);
            await ended.CancelAsync();
            await watch.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private static LongWork Medium(WorkLanes lanes) => lanes.Medium;

    private static LongWork Heavy(WorkLanes lanes) => lanes.Heavy;

    private static LongWork Scans(WorkLanes lanes) => lanes.Scans;

    private async Task ShortCallsAsync()
    {
        var requests = new FakeRequests<LeaseKeepAliveRequest>();
        var responses = new FakeResponses<LeaseKeepAliveResponse>();
        requests.Send(new() { ID = 1 });
        requests.HalfClose();
        await Member.Services.Lease.LeaseKeepAliveAsync(requests, responses, new CallContext());
        Assert.Equal(3600, (await responses.NextAsync()).TTL);
        await ClusterWorld.PutAsync(Member, "a", "1");
        Assert.Equal("1", await ClusterWorld.GetAsync(Member, "a"));
    }

    private static async Task CatchUpAsync(RunningMember member, CallContext call)
    {
        (FakeRequests<WatchRequest> requests, FakeResponses<WatchResponse> responses) = (new(), new());
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(call.Cancellation);
        Task watch = member.Services.Watch.WatchAsync(requests, responses, new() { Cancellation = ended.Token });
        requests.Send(new() { CreateRequest = new() { Key = Text("k00000"), StartRevision = 2 } });
        Assert.True((await responses.NextAsync()).Created);
        Assert.Single((await responses.NextAsync()).Events);
        await ended.CancelAsync();
        await watch.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static async Task WatchDeletionAsync(RunningMember member, CallContext call)
    {
        await ManyKeys.PutAsync(member, "d", MediumCount, lease: 0);
        (FakeRequests<WatchRequest> requests, FakeResponses<WatchResponse> responses) = (new(), new());
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(call.Cancellation);
        Task watch = member.Services.Watch.WatchAsync(requests, responses, new() { Cancellation = ended.Token });
        requests.Send(new() { CreateRequest = new() { Key = Text("d"), RangeEnd = Text("e"), PrevKv = true } });
        Assert.True((await responses.NextAsync()).Created);
        await member.Services.Kv.DeleteRangeAsync(new() { Key = Text("d"), RangeEnd = Text("e") }, call);
        WatchResponse deletion = await responses.NextAsync();
        Assert.Equal(MediumCount, deletion.Events.Count(static one => one.PrevKv?.Key == one.Kv.Key));
        await ended.CancelAsync();
        await watch.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static async Task CompressAsync(RunningMember member, CallContext call)
    {
        using var target = new FaultyTarget();
        var name = new BackupName("m", default, 1, 1, 1) { IsCompressed = true };
        await using var writer = new BackupWriter(target, name, member.Lanes);
        await writer.WriteAsync(new SnapshotResponse { Blob = Text("data") }, call.Cancellation);
    }

    private static async Task<RangeResponse> ListAsync(RunningMember member, RangeRequest request, CallContext call)
    {
        (RangeResponse? message, IEncodedResponse? encoded) =
            await member.Services.Kv.RespondToRangeAsync(request, call);
        using (encoded)
        {
            var sent = new ArrayBufferWriter<byte>();
            while (encoded?.WriteNext(sent) == true)
                await encoded.PrepareNextAsync(call);
            return message ?? RangeResponse.Parser.ParseFrom(sent.WrittenSpan);
        }
    }

    private static Task<TxnResponse> TxnAsync(RunningMember member, CallContext call, TxnRequest request) =>
        member.Services.Kv.TxnAsync(request, call).AsTask();

    private static TxnRequest Repeat(RequestOp operation, int times) =>
        new() { Success = { Enumerable.Repeat(operation, times) } };

    private static RangeRequest Newest(string end) => All(request =>
        (request.RangeEnd, request.SortTarget, request.SortOrder, request.Limit) =
            (Text(end), SortTarget.Mod, SortOrder.Descend, 1));

    private static RangeRequest All(Action<RangeRequest>? change = null)
    {
        var request = new RangeRequest { Key = Text("k"), RangeEnd = Text("l"), Serializable = true };
        change?.Invoke(request);
        return request;
    }

    private static ByteString Text(string text) => ByteString.CopyFromUtf8(text);
}
