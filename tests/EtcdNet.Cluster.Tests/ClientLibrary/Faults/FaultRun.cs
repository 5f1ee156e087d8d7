using System.Collections.Concurrent;
using System.Diagnostics;
using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Cluster.Tests.ClientLibrary.Faults;

/// <summary>
/// Injects faults while clients write, watch, follow and lock. The <i>roaming</i> client knows all members, and each
/// fault hits the one that it uses. Each member also has a <i>bound</i> client that knows no other, and therefore
/// loses its locks and falls behind a compaction.
/// </summary>
internal sealed class FaultRun : IAsyncDisposable
{
    private static readonly ByteString s_anyKey = ByteString.CopyFromUtf8("any");
    private static readonly TimeSpan s_longTtl = TimeSpan.FromSeconds(15);

    private readonly ConcurrentDictionary<Situation, int> _seen = new();
    private readonly Workers _writing = new();
    private readonly Workers _reading = new();
    private readonly List<Watcher> _watchers = [];
    private readonly List<Watcher> _samplers = [];
    private readonly List<Follower> _followers = [];
    private readonly HashSet<Fault> _survived = [];
    private readonly ProcessCluster _cluster;
    private readonly Random _random;
    private readonly TimeSpan _tokenTtl;
    private readonly StoreHistory _history;
    private readonly Writers _writers;
    private readonly LockHolders _locks;
    private readonly EtcdClient _roaming;
    private readonly EtcdClient[] _bound;
    private int _round;

    public FaultRun(ProcessCluster cluster, Random random, TimeSpan tokenTtl)
    {
        (_cluster, _random, _tokenTtl) = (cluster, random, tokenTtl);
        _history = new(cluster);
        _writers = new(Saw);
        _locks = new(_writers, Saw);
        _roaming = Connect("roaming", [.. cluster.Members]);
        _bound = [.. cluster.Members.Select(member => Connect($"bound-{member}", member))];
    }

    /// <summary>The TTL of sessions that are meant to expire during a fault.</summary>
    public static TimeSpan ShortTtl { get; } = TimeSpan.FromSeconds(4);

    /// <summary>The situations that have not occurred, and the faults that have not hit the roaming client.</summary>
    public IEnumerable<Enum> Missing =>
        [.. Enum.GetValues<Situation>().Except(_seen.Keys), .. Enum.GetValues<Fault>().Except(_survived)];

    public string Summary => $"{_history.Revision} revisions, {_locks.Count} holders, "
        + string.Join(", ", _seen.OrderBy(static pair => pair.Key).Select(static pair => $"{pair.Value} {pair.Key}"));

    private EtcdClient[] Clients => [_roaming, .. _bound];

    private IEnumerable<Watcher> RoamingWatchers => _watchers.Take(2);

    /// <summary>Starts the clients, and waits until all of them work.</summary>
    public async Task StartAsync()
    {
        // After a freeze, an etcd leader can revoke leases that its successor has renewed, which no client can foresee.
        bool checksNotice = _cluster.Members[0].Target.IsEtcdNet;
        foreach ((int number, EtcdClient client) in Clients.Index())
        {
            string name = number == 0 ? "the roaming client" : $"the client of {_cluster.Members[number - 1]}";
            foreach (string range in (string[])[Writers.Prefix, Writers.Contended])
            {
                _watchers.Add(new($"the watch of {range} by {name}", client, range, Saw));
                _reading.Start(_watchers[^1].RunAsync);
            }

            var sampler = new Watcher($"a short watch by {name}", client, Writers.Prefix, Saw);
            _samplers.Add(sampler);
            _followers.Add(new($"the follower of {name}", client));
            _reading.Start(_followers[^1].RunAsync);
            Start(_reading, sampler.SampleAsync);
            Start(_writing, (random, stop) => _locks.ContendAsync(client, checksNotice, random, stop));
            for (int writer = 0; writer < (client == _roaming ? 4 : 2); writer++)
                Start(_writing, (random, stop) => _writers.RunAsync(client, random, stop));
        }

        await RecoverAsync();

        void Start(Workers workers, Func<Random, CancellationToken, Task> work)
        {
            var random = new Random(_random.Next());
            workers.Start(stop => work(random, stop));
        }
    }

    /// <summary>Injects a fault, compacts meanwhile, and repairs it. Returns a line that describes the round.</summary>
    public async Task<string> PlayAsync(Fault fault)
    {
        var watch = Stopwatch.StartNew();
        string name = $"round-{++_round}";
        using var limit = new CancellationTokenSource(3 * ProcessCluster.Limit);
        bool isLeader = _random.Next(2) == 0;
        (ClusterMember victim, ClusterMember survivor) = await ChooseAsync(isLeader, _random.Next(1, 3));
        await using var idle = new IdleClient(Connect($"idle-{_round}", survivor), _cluster, survivor, _writers);
        await idle.StartAsync();

        await using var holder = await _locks.AcquireAsync(_bound[victim.Number], name, ShortTtl, limit.Token);
        Task writing = _locks.WriteUntilLostAsync(holder, TimeSpan.FromMilliseconds(20), limit.Token);
        Task<LockHolders.Holder> succeeding = SucceedAsync(name, limit.Token);
        bool isHit = await FindRoamingMemberAsync() == victim;
        await InjectAsync(fault, victim);
        TimeSpan injected = watch.Elapsed;
        bool wasHeld = !holder.HasEnded;

        // More writes than can have been in flight.
        int wanted = _writers.AcknowledgedTo(_roaming) + 10;
        await UntilAsync(() => _writers.AcknowledgedTo(_roaming) >= wanted, "writes of the roaming client");
        TimeSpan writesPaused = watch.Elapsed - injected;
        await _history.ReadAsync(survivor);
        await UntilAsync(() => RoamingWatchers.All(IsAhead), "the roaming watches to leave the faulty member");
        TimeSpan watchesPaused = watch.Elapsed - injected;
        if (isHit)
            _survived.Add(fault);
        await _history.CompactAsync(survivor);
        await UntilAsync(() => succeeding.IsCompleted, "the next holder of the lock");
        await using LockHolders.Holder successor = await succeeding;
        if (wasHeld)
            Saw(Situation.LockTakenFromLiveHolder);
        await _locks.WriteAsync(successor, limit.Token);

        await RepairAsync(victim);
        await writing;
        await DeposeAsync(successor, survivor, limit.Token);
        if (await idle.ResumeAsync(_tokenTtl))
            Saw(Situation.ExpiredToken);
        await RecoverAsync();
        await _history.ReadAsync(survivor);
        if (_writers.HasAppliedUnknown(_history))
            Saw(Situation.AppliedWriteWithUnknownOutcome);
        return $"{name}: {fault} of {victim}, {(isLeader ? "the leader" : "a follower")}. Writes resumed within "
            + $"{writesPaused.TotalSeconds:0.0} s and watches within {watchesPaused.TotalSeconds:0.0} s, "
            + $"{watch.Elapsed.TotalSeconds:0.0} s in all";
    }

    /// <summary>Stops the clients, and checks everything that they have reported.</summary>
    public async Task FinishAsync()
    {
        await _writing.StopAsync();
        ClusterMember member = await _cluster.LeaderAsync();
        long end = 0;
        await Deadline.UntilAsync(
            async () => await _writers.WriteAsync(
                async value => end = await _writers.UpdateAsync(_roaming, value, default)) is null,
            ProcessCluster.Limit);
        await UntilAsync(() => _watchers.TrueForAll(watcher => watcher.Revision >= end), "the last event");
        await UntilAsync(() => _followers.TrueForAll(one => one.Latest?.Revision >= end), "the last state");
        await _reading.StopAsync();
        await _history.ReadAsync(member);

        _writers.Check(_history);
        _locks.Check(_history);
        _watchers.Concat(_samplers).ToList().ForEach(watcher => watcher.Check(_history));
        Assert.All(_samplers, static sampler => Assert.NotEqual(0, sampler.Changes));
        foreach (Follower follower in _followers)
        {
            follower.Check(_history);
            var request = new RangeRequest
            {
                Key = ByteString.CopyFromUtf8(Writers.Prefix),
                RangeEnd = ByteString.CopyFromUtf8($"{Writers.Prefix[..^1]}0"),
                Revision = follower.Latest!.Revision,
            };
            RangeResponse stored = await member.CallAsync<RangeResponse>("KV/Range", request);
            Assert.Equal(stored.Kvs.Select(StoreHistory.EntryOf), follower.Latest.Values);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _writing.DisposeAsync();
        await _reading.DisposeAsync();
        foreach (EtcdClient client in Clients)
            await client.DisposeAsync();
    }

    private void Saw(Situation situation) => _seen.AddOrUpdate(situation, 1, static (_, count) => count + 1);

    private bool IsAhead(Watcher watcher) => watcher.Revision > _history.Revision;

    private EtcdClient Connect(string name, params ClusterMember[] members)
    {
        // The certificate names no user, so the client depends on its token.
        (string certificate, string key) = _cluster.Security.Authority.Issue(name);
        var options = new EtcdClientOptions
        {
            Endpoints = [.. members.Select(static member => member.Server.ClientUrl.OriginalString)],
            User = "root",
            Password = ClusterSecurity.Password,
            CertificateFile = certificate,
            KeyFile = key,
            TrustedCaFile = _cluster.Security.Authority.Authority,
        };
        return new(options, new ClientLog(Path.Combine(_cluster.Logs, $"client-{name}.log")));
    }

    private Task UntilAsync(Func<bool> condition, string awaited) => Deadline.UntilAsync(
        () =>
        {
            _writing.ThrowIfFailed();
            _reading.ThrowIfFailed();
            return Task.FromResult(condition());
        },
        ProcessCluster.Limit,
        awaited);

    /// <summary>Returns the member of the roaming client and another one, and makes one of them the leader.</summary>
    private async Task<(ClusterMember Victim, ClusterMember Survivor)> ChooseAsync(bool isVictimLeader, int distance)
    {
        (ClusterMember Victim, ClusterMember Survivor) chosen = default;
        await Deadline.UntilAsync(
            async () =>
            {
                ClusterMember victim = await FindRoamingMemberAsync();
                chosen = (victim, _cluster.Members[(victim.Number + distance) % _cluster.Count]);
                await _cluster.LeadAsync(isVictimLeader ? victim : chosen.Survivor);
                // Calls that fail during the transfer can make the client leave.
                await RecoverAsync();
                return await FindRoamingMemberAsync() == victim;
            },
            ProcessCluster.Limit,
            "the roaming client to stay on one member");
        return chosen;
    }

    private async Task<ClusterMember> FindRoamingMemberAsync()
    {
        ulong id = 0;
        await Deadline.UntilAsync(TryAsync, ProcessCluster.Limit);
        foreach (ClusterMember member in _cluster.Members)
        {
            var status = await member.CallAsync<StatusResponse>("Maintenance/Status", new StatusRequest());
            if (status.Header.MemberId == id)
                return member;
        }

        throw new InvalidOperationException($"no member has the ID {id:x}");

        async Task<bool> TryAsync()
        {
            try
            {
                id = (await new KV.KVClient(_roaming.Calls).RangeAsync(new() { Key = s_anyKey })).Header.MemberId;
                return true;
            }
            catch (Exception error) when (error is EtcdClientException or RpcException)
            {
                return false;
            }
        }
    }

    private async Task<LockHolders.Holder> SucceedAsync(string name, CancellationToken limit)
    {
        LockHolders.Holder successor = await _locks.AcquireAsync(_roaming, name, s_longTtl, limit);
        _locks.CheckNotice(successor);
        return successor;
    }

    /// <summary>Deletes the key of a holder that is writing, so that the store must reject its next write.</summary>
    private async Task DeposeAsync(LockHolders.Holder holder, ClusterMember member, CancellationToken limit)
    {
        TimeSpan pause = TimeSpan.FromMilliseconds(1);
        Task writing = Task.WhenAll(
            Enumerable.Range(0, 4).Select(_ => _locks.WriteUntilLostAsync(holder, pause, limit)));
        var request = new DeleteRangeRequest { Key = ByteString.CopyFromUtf8($"{holder.Name}/{holder.Lease:x}") };
        await member.CallAsync<DeleteRangeResponse>("KV/DeleteRange", request);
        await UntilAsync(() => writing.IsCompleted && holder.HasEnded, $"{holder} to notice the deletion of its key");
        await writing;
    }

    private Task InjectAsync(Fault fault, ClusterMember victim) => fault switch
    {
        Fault.Kill => victim.Server.KillAsync(),
        Fault.Freeze => victim.Server.FreezeAsync(),
        Fault.Mute => _cluster.Network.MuteAsync(victim.Number),
        _ => _cluster.Network.CutAsync([.. _cluster.Members.SelectMany(
            other => new[] { (victim.Number, other.Number), (other.Number, victim.Number) })]),
    };

    private async Task RepairAsync(ClusterMember victim)
    {
        if (!victim.IsRunning)
            await victim.Server.StartAsync();
        await _cluster.RepairAsync();
        await _cluster.HealthyAsync();
    }

    /// <summary>Waits until every client has written, and has received changes that the history lacks so far.</summary>
    private async Task RecoverAsync()
    {
        foreach (EtcdClient client in Clients)
        {
            int before = _writers.AcknowledgedTo(client);
            await UntilAsync(() => _writers.AcknowledgedTo(client) > before, "a write of every client");
        }

        await UntilAsync(() => _watchers.TrueForAll(IsAhead), "every watch to continue");
        await UntilAsync(
            () => _followers.TrueForAll(follower => follower.Latest?.Revision > _history.Revision),
            "every follower to continue");
    }
}
