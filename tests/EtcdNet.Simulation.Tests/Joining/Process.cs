using EtcdNet.Operations.Joining;
using EtcdNet.Peer.Bootstrap;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Raft;
using EtcdNet.Simulation.Tests.Replicas;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Storage.WriteAhead;
using ConfChangeType = EtcdNet.Protocol.Raftpb.ConfChangeType;

namespace EtcdNet.Simulation.Tests.Joining;

/// <summary>A process with --etcdnet-join. It mirrors <c>AutomaticJoin</c> and <c>JoinSession</c>.</summary>
internal sealed class Process(Cluster cluster, Pod pod)
{
    private readonly int _startedAt = cluster.Clock.Now;
    private Disk? _disk = pod.Stored;
    private Func<JoinCard, Task<JoinCard?>>? _respond;

    public Cluster Cluster => cluster;

    public Pod Pod => pod;

    public string[] List { get; } = pod.List!;

    public JoinRules Rules { get; } = new();

    public bool IsAlive { get; private set; } = true;

    public bool IsNewest => pod.Process == this;

    /// <summary>Until this time, the process reaches only others that are also isolated.</summary>
    public int IsolatedUntil { get; set; }

    public RaftMember? Member { get; private set; }

    public JoinStep.Wait? Wait { get; private set; }

    public Disk? Disk => Member is null ? _disk : _disk! with { Volume = Member.Volume };

    public override string ToString() => $"{pod.Url}@{_startedAt}";

    public bool IsIsolatedFrom(Process other) =>
        (IsolatedUntil > cluster.Clock.Now) != (other.IsolatedUntil > cluster.Clock.Now);

    /// <summary>Ends the process. Whatever its current step does from here on is neither stored nor sent.</summary>
    public void Kill()
    {
        if (IsAlive && IsNewest)
            pod.Stored = Disk;
        IsAlive = false;
    }

    public void MayCrash(string step)
    {
        if (!IsAlive || !cluster.Chance(cluster.CrashPercent))
            return;
        cluster.Note(Event.CrashWithinStep, $"{this} {step}");
        if (IsNewest)
            cluster.Interrupt!(pod);
        else
            Kill();
    }

    public void After(int delay, Action action) => cluster.Clock.After(delay, () =>
    {
        if (IsAlive)
            action();
    });

    public Task Delay(int delay)
    {
        var done = new TaskCompletionSource();
        After(delay, done.SetResult);
        return done.Task;
    }

    /// <summary>Waits for the disk, which is sometimes slow. The process may crash first.</summary>
    public Task DiskAsync(string step)
    {
        MayCrash(step);
        return Delay(cluster.Random.Next(cluster.Chance(5 * cluster.Network.SlowPercent) ? 4000 : 100));
    }

    public void Report(JoinStep.Wait? wait)
    {
        if (wait is not null && wait != Wait)
            cluster.Log($"{this} waits: {wait.Text[..Math.Min(wait.Text.Length, 100)]}");
        Wait = wait;
    }

    public JoinCard NewCard() =>
        new() { Name = pod.Url, PeerUrls = { pod.Url }, ListedUrls = { List }, IsReplica = pod.IsReplica };

    /// <summary>Each peer responds at its own time, and the round ends with the slowest.</summary>
    public Task<JoinResponse[]> ExchangeAsync(IEnumerable<string> urls, JoinCard own) =>
        Collect([.. urls.Select(async url => new JoinResponse(url, await cluster.Network.CallAsync(
            this, url, peer => peer._respond?.Invoke(own) ?? Task.FromResult<JoinCard?>(null))))]);

    public async Task RunAsync()
    {
        bool staysOut = false;
        while (true)
        {
            if (_disk is not null && _disk.Volume.Base.Removed.Contains(_disk.Identity.MemberId))
                await SetAsideAsync();
            JoinStep? step = _disk is null ? await WaitAsync(staysOut) : null;
            await OpenAsync(step);
            RaftMember member = Member = new RaftMember(this, _disk!);
            var joined = new JoinedLoop(this, member);
            _respond = joined.RespondAsync;
            Clock.Detach(member.RunAsync());
            JoinCard judged = await joined.WatchAsync();
            await Delay(2000);
            (_disk, Member, _respond, staysOut) = (Disk, null, null, member.HasStarted && member.WasVoter);
            if (await joined.ConfirmAsync(judged))
                await SetAsideAsync();
        }
    }

    // Task.WhenAll could complete on the thread pool.
    private static async Task<JoinResponse[]> Collect(Task<JoinResponse>[] calls)
    {
        List<JoinResponse> responses = [];
        foreach (Task<JoinResponse> call in calls)
            responses.Add(await call);
        return [.. responses];
    }

    private static ulong InitialId(string url) => MemberIds.OfMember([url], "");

    private static Volume FirstEntries(IEnumerable<string> urls)
    {
        Entry[] entries = [.. urls.OrderBy(InitialId).Select(static (url, position) => new Entry(
            EntryType.ConfChange, 1, (ulong)position + 1,
            Data.Change(ConfChangeType.ConfChangeAddNode, InitialId(url), url).ToPayload()))];
        return Volume.Joining with { State = new HardState(1, 0, (ulong)entries.Length), Entries = [.. entries] };
    }

    private async Task<JoinStep> WaitAsync(bool staysOut)
    {
        var empty = new EmptyLoop(this);
        _respond = empty.RespondAsync;
        if (staysOut)
        {
            Report(new JoinStep.Wait("removed", "this member was removed"));
            await new TaskCompletionSource().Task;
        }
        JoinStep step = await empty.RunAsync();
        (_respond, Wait) = (null, null);
        return step;
    }

    private async Task OpenAsync(JoinStep? step)
    {
        await DiskAsync("before opening");
        ulong self = InitialId(pod.Url);
        string[] initial = [pod.Url];
        if (step is JoinStep.Bootstrap bootstrap)
        {
            cluster.Note(Event.Bootstrap, this);
            Invariants.Check(!bootstrap.Members.Any(static card => card.IsReplica), "a replica bootstraps");
            initial = [.. bootstrap.Members.Select(static card => card.PeerUrls[0])];
            _disk = new Disk(new WalMetadata(self, bootstrap.ClusterId), Volume.Joining);
        }
        else if (step is JoinStep.Join join)
        {
            cluster.Note(pod.IsReplica ? Event.ReplicaJoin : Event.Join, $"{this} as {join.Identity.MemberId:x}");
            _disk = new Disk(join.Identity, Volume.Joining);
        }
        await DiskAsync("after creating the WAL");
        // After a restart, only a sole member can complete its first entries.
        if (_disk!.Volume.State == default
            && _disk.Identity == new WalMetadata(self, MemberIds.OfCluster(initial.Select(InitialId))))
        {
            _disk = _disk with { Volume = FirstEntries(initial) };
            await DiskAsync("after the first entries");
        }
    }

    private async Task SetAsideAsync()
    {
        await DiskAsync("before setting data aside");
        cluster.Invariants.OnSetAside(this, _disk!.Volume.Record!);
        _disk = null;
        await DiskAsync("after setting data aside");
    }
}
