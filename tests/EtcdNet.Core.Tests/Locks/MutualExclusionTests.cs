using EtcdNet.Core.Calls;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Core.Wiring;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Protocol.V3electionpb;
using EtcdNet.Protocol.V3lockpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Locks;

/// <summary>
/// Sessions call Lock and Campaign on three members, cancel and retry, while the members' proposals are delayed. At
/// most one session holds the lock, and its key exists until it releases the lock. The seed determines the steps but
/// not the scheduling, so the test asserts only what holds for every schedule.
/// </summary>
public sealed class MutualExclusionTests(ITestOutputHelper output) : IAsyncLifetime
{
    private const int Members = 3;
    private const int Sessions = 3;

    private static readonly ByteString s_name = ByteString.CopyFromUtf8("q");

    // Delayed proposals may time out.
    private readonly ClusterWorld _world = new(Members) { RequestTimeout = TimeSpan.FromSeconds(7) };
    private readonly Dictionary<ulong, List<Message>> _delayed = [];
    private readonly List<Call> _calls = [];
    private long _holder;
    private int _grants;

    public async ValueTask InitializeAsync()
    {
        await _world.StartAllAsync();
        for (long lease = 1; lease <= Sessions; lease++)
            await GrantAsync(lease);
        _world.Network.Drops = message =>
        {
            lock (_delayed)
            {
                if (message.Type != MessageType.Prop || !_delayed.TryGetValue(message.From, out List<Message>? queue))
                    return false;
                queue.Add(message);
                return true;
            }
        };
    }

    public ValueTask DisposeAsync() => _world.DisposeAsync();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_late_clean_up_does_not_delete_the_key_of_a_retry(bool campaigns)
    {
        int leader = _world.NumberOf(await _world.LeaderAsync());
        int slow = (leader % Members) + 1, other = (slow % Members) + 1;
        Action[] arrivals =
            [() => Start(1, leader, campaigns), () => Start(2, slow, campaigns), () => Start(3, leader, campaigns)];
        foreach (Action arrive in arrivals)
        {
            arrive();
            await CheckAsync(rounds: 10);
        }
        Delay(slow);
        await CancelAsync(static call => call.Lease == 2);
        Start(2, other, campaigns);
        await CheckAsync(rounds: 10);
        await ReleaseAsync(1);
        await CheckAsync(rounds: 10);
        await FinishAsync();
    }

    [Fact]
    public async Task At_most_one_session_holds_the_lock()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        for (int steps = Soak.Size("ETCDNET_LOCK_STEPS", 1000, soak: 10_000); steps > 0; steps--)
        {
            (int lease, int member) = (random.Next(Sessions) + 1, random.Next(Members) + 1);
            (int kind, bool campaigns, int rounds) = (random.Next(12), random.Next(2) == 0, random.Next(3));
            if (kind < 3)
                await CancelAsync(call => call.Lease == lease && (kind < 2 || call.Member == member));
            if (kind is 1 or (>= 3 and < 6))
                Start(lease, member, campaigns, value: (byte)(steps % 2));
            else if (kind is 6 or 7)
                Delay(member);
            else if (kind is 8 or 9)
                Deliver(member);
            else if (kind >= 10)
                await ReleaseAsync(kind == 10 && _holder != 0 ? _holder : lease);
            await CheckAsync(rounds);
        }
        await FinishAsync();
        output.WriteLine($"{_grants} calls succeeded");
    }

    private static ByteString KeyOf(long lease) => ByteString.CopyFromUtf8($"q/{lease}");

    private async Task GrantAsync(long lease)
    {
        try
        {
            await ClusterWorld.RetryAsync(async () => await _world[1].Services.Lease
                .LeaseGrantAsync(new LeaseGrantRequest { ID = lease, TTL = 90_000 }, new CallContext()));
        }
        catch (EtcdException error) when (error.Message == EtcdError.LeaseExist.Message)
        {
            // An earlier attempt timed out but was applied.
        }
    }

    private void Start(long lease, int member, bool campaigns, byte value = 0)
    {
        var cancellation = new CancellationTokenSource();
        var context = new CallContext { Cancellation = cancellation.Token };
        MemberServices services = _world[member].Services;
        var campaign = new CampaignRequest { Name = s_name, Lease = lease, Value = ByteString.CopyFrom(value) };
        Task result = campaigns
            ? services.Election.CampaignAsync(campaign, context).AsTask()
            : services.Lock.LockAsync(new LockRequest { Name = s_name, Lease = lease }, context).AsTask();
        _calls.Add(new Call(lease, member, cancellation, result));
    }

    private async Task CancelAsync(Predicate<Call> which)
    {
        foreach (Call call in _calls.FindAll(which))
        {
            await call.Cancellation.CancelAsync();
            await Task.WhenAny(call.Result).WaitAsync(Deadline.Limit);
        }
        CollectResults();
    }

    /// <summary>Ends a session's calls and deletes its key.</summary>
    private async Task ReleaseAsync(long lease)
    {
        await CancelAsync(call => call.Lease == lease);
        await CheckAsync(rounds: 0);
        if (await ReadAsync(1, lease) is not { } entry)
            return;
        _holder = _holder == lease ? 0 : _holder;
        // Unlike Unlock, Resign names the create revision, so an attempt that times out cannot delete a later key.
        var request = new ResignRequest { Leader = new LeaderKey { Key = entry.Key, Rev = entry.CreateRevision } };
        await ClusterWorld.RetryAsync(async () =>
        {
            RunningMember leader = await _world.LeaderAsync();
            Deliver(_world.NumberOf(leader));
            await leader.Services.Election.ResignAsync(request, new CallContext());
        });
    }

    private void Delay(int member)
    {
        lock (_delayed)
            _delayed.TryAdd(ClusterWorld.IdOf(member), []);
    }

    private void Deliver(int member)
    {
        List<Message>? messages;
        lock (_delayed)
            _delayed.Remove(ClusterWorld.IdOf(member), out messages);
        foreach (Message message in messages ?? [])
            _world.Running.First(to => to.Peers.MemberId == message.To).Peers.Receive(message.From, message);
    }

    private async Task FinishAsync()
    {
        for (int member = 1; member <= Members; member++)
            Deliver(member);
        // These writes follow the delayed proposals into the log.
        foreach (RunningMember member in _world.Running)
            await ClusterWorld.PutAsync(member, "last", "");
        await CancelAsync(static _ => true);
        await CheckAsync(rounds: 1);
    }

    /// <summary>Lets the members work for some round trips, and then checks the invariants.</summary>
    private async Task CheckAsync(int rounds)
    {
        for (int read = 0; read < rounds * Members; read++)
            await ReadAsync((read % Members) + 1, 1);
        CollectResults();
        if (_holder != 0)
            Assert.True(await ReadAsync(1, _holder) is not null, $"the key of the holder {_holder} was deleted");
    }

    private void CollectResults()
    {
        foreach (Call call in _calls.FindAll(static call => call.Result.IsCompleted))
        {
            _calls.Remove(call);
            call.Cancellation.Dispose();
            if (call.Result.Exception?.InnerException is { } error)
                Assert.IsType<EtcdException>(error);
            if (!call.Result.IsCompletedSuccessfully)
                continue;
            Assert.True(_holder == 0 || _holder == call.Lease, $"sessions {_holder} and {call.Lease} hold the lock");
            _holder = call.Lease;
            _grants++;
        }
    }

    private async Task<KeyValue?> ReadAsync(int member, long lease)
    {
        RangeResponse? response = null;
        await ClusterWorld.RetryAsync(async () => response =
            await _world[member].Services.Kv.RangeAsync(new RangeRequest { Key = KeyOf(lease) }, new CallContext()));
        return response!.Kvs.SingleOrDefault();
    }

    private sealed record Call(long Lease, int Member, CancellationTokenSource Cancellation, Task Result);
}
