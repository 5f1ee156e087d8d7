using System.Collections.Concurrent;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Options;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Raftpb;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;
using Google.Protobuf;
using Serilog;

namespace EtcdNet.Core.Tests.Cluster;

/// <summary>
/// Runs several complete members in one process, each with its own threads and simulated disk. Any thread may pause for
/// seconds on a busy machine, so by default a leader is replaced only if it stops or hands over.
/// </summary>
internal sealed class ClusterWorld : IAsyncDisposable
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(90);
    private readonly Dictionary<int, SimDisk> _disks = [];
    private readonly ConcurrentDictionary<int, RunningMember> _members = [];
    private readonly List<Exception> _fatal = [];
    private readonly int _founders;
    private Elections? _elections;

    public ClusterWorld(int founders) => _founders = founders;

    public LocalNetwork Network { get; } = new();

    public IReadOnlyCollection<RunningMember> Running =>
        [.. _members.ToArray().OrderBy(static entry => entry.Key).Select(static entry => entry.Value)];

    public RunningMember this[int number] => _members[number];

    public static ulong IdOf(int number) => MemberIds.OfMember([UrlOf(number)], "etcd-cluster");

    /// <summary>The request timeout, which by default outlasts the pauses of a busy machine.</summary>
    public TimeSpan RequestTimeout { get; init; } = Deadline.Limit;

    /// <summary>
    /// Whether the election timeout is one second, for tests of stalls and timeouts. The leader may then change at any
    /// time.
    /// </summary>
    public bool HasShortTimeouts { get; init; }

    /// <summary>Adjusts the options of each member before it starts.</summary>
    public Func<MemberOptions, MemberOptions> Adjust { get; set; } = static options => options;

    /// <summary>Called with each member before it starts.</summary>
    public Action<RunningMember> Opened { get; set; } = static _ => { };

    public SimDisk DiskOf(int number) => _disks[number];

    public int NumberOf(RunningMember member) => _members.First(entry => entry.Value == member).Key;

    /// <summary>
    /// Starts the founders, and waits until they follow one leader and have applied their own proposals. The last of
    /// those is the cluster version, which the leader proposes after its startup.
    /// </summary>
    public async Task StartAllAsync()
    {
        await Task.WhenAll(Enumerable.Range(1, _founders).Select(number => StartAsync(number)));
        await UntilAsync(() => Running.All(IsSettled) && HaveOneLeader() && HaveAppliedTheSame(), "the first entries");

        static bool IsSettled(RunningMember member) =>
            member.Machine.Members.ClusterVersion is not ("" or "3.0.0") && member.Consensus.Pending.Count == 0;

        bool HaveOneLeader() => Running.Select(static member => member.Status.Current)
            .DistinctBy(static status => (status.Leader, status.Term)).ToArray() is [{ Leader: not 0 }];
    }

    public async Task StartAsync(int number, bool joins = false, bool alone = false)
    {
        if (!HasShortTimeouts)
            _elections ??= new Elections(() => Running);
        if (!_disks.TryGetValue(number, out SimDisk? disk))
            _disks[number] = disk = new SimDisk();
        RunningMember member = RunningMember.Open(Options(number, joins) with { ForceNewCluster = alone }, disk, OnFatal, TimeProvider.System, Logger());
        _members[number] = member;
        Opened(member);
        Network.Join(member);
        await member.StartAsync(CancellationToken.None).WaitAsync(s_limit);
    }

    public async Task StopAsync(int number)
    {
        await (await RemoveAsync(number)).DisposeAsync();
        ForgetAsLeader(number);
    }

    /// <summary>
    /// Stops a member as if its process were killed. Returns false if one of its threads does not exit.
    /// </summary>
    public async Task<bool> AbandonAsync(int number)
    {
        bool hasEnded = await (await RemoveAsync(number)).AbandonAsync();
        ForgetAsLeader(number);
        return hasEnded;
    }

    /// <summary>Cuts members off from all others, and returns when they know no leader.</summary>
    public async Task IsolateAsync(params RunningMember[] members)
    {
        foreach (RunningMember member in members)
            Network.Cut(member.Peers.MemberId);
        // A heartbeat that is being sent must arrive before the timeout.
        await Task.WhenAll(Running.Select(PassLoopAsync));
        await Task.WhenAll(members.Select(Elections.TimeOutAsync));
        // A leader queues heartbeats while its timeout expires. They must be lost before the network heals.
        await Task.WhenAll(members.Select(PassLoopAsync));
        await UntilAsync(() => members.All(static member => member.Status.Current.Leader == 0), "no leader");
    }

    /// <summary>Waits until a member has handled the messages that it has received, and stored the entries.</summary>
    public async Task StoreReceivedAsync(RunningMember member)
    {
        await PassLoopAsync(member);
        ulong requested = member.Consensus.Writer.Requested;
        await UntilAsync(() => member.Consensus.Writer.Completed >= requested, "the WAL writes");
    }

    public async Task<RunningMember> LeaderAsync()
    {
        RunningMember? leader = null;
        await UntilAsync(
            () => (leader = Running.Where(static member => member.Status.Current.IsLeader)
                .MaxBy(static member => member.Status.Current.Term)) is not null,
            "a leader");
        return leader!;
    }

    /// <summary>Writes a key and retries transient errors.</summary>
    public static Task PutAsync(RunningMember member, string key, string value) =>
        RetryAsync(() => PutOnceAsync(member, key, value));

    public static async Task PutOnceAsync(RunningMember member, string key, string value)
    {
        var request = new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8(value) };
        await member.Services.Kv.PutAsync(request, new CallContext());
    }

    public static async Task<string?> GetAsync(RunningMember member, string key, bool serializable = false)
    {
        var request = new RangeRequest { Key = ByteString.CopyFromUtf8(key), Serializable = serializable };
        RangeResponse? response = null;
        await RetryAsync(async () => response = await member.Services.Kv.RangeAsync(request, new CallContext()));
        return response!.Kvs.Count == 0 ? null : response.Kvs[0].Value.ToStringUtf8();
    }

    public static async Task RetryAsync(Func<Task> what)
    {
        long started = Environment.TickCount64;
        while (true)
        {
            try
            {
                await what();
                return;
            }
            catch (EtcdException error) when (Environment.TickCount64 - started < s_limit.TotalMilliseconds && IsPassing(error))
            {
                // There is no leader at the moment; retry.
            }
        }
    }

    public static async Task ChangeAsync(RunningMember member, ConfChange change)
    {
        try
        {
            await RetryAsync(async () => await member.ChangeMemberAsync(change, CancellationToken.None));
        }
        catch (EtcdException done) when (done.Message == EtcdError.MemberExist.Message || done.Message == EtcdError.MemberNotFound.Message)
        {
            // An earlier attempt timed out but was applied.
        }
    }

    public static ConfChange Adding(int number, bool learner = false) => new()
    {
        Type = learner ? ConfChangeType.ConfChangeAddLearnerNode : ConfChangeType.ConfChangeAddNode,
        NodeId = IdOf(number),
        Context = ByteString.CopyFrom(MemberJson.WriteContext(
            new StateMachine.Cluster.Member { Id = IdOf(number), PeerUrls = [UrlOf(number)], IsLearner = learner })),
    };

    /// <summary>Waits until all members have applied the same entries, and asserts that their hashes match.</summary>
    public async Task AgreeAsync()
    {
        await UntilAsync(
            () => HaveAppliedTheSame() && Running.All(IsReported) && !Network.IsDeliveringSnapshot,
            "the same applied index");
        Assert.Single(Running.Select(static member => member.Machine.HashKv(0).Hash).Distinct());

        // Until the leader's Raft node has learned that a membership change is applied, it drops the next one.
        static bool IsReported(RunningMember member) =>
            !member.Status.Current.IsLeader || member.Consensus.State.ReportedIndex >= member.Machine.AppliedIndex;
    }

    public Task UntilAsync(Func<bool> condition, string what) => Deadline.UntilAsync(
        () =>
        {
            if (condition())
                return true;
            lock (_fatal)
                Assert.Empty(_fatal);
            return false;
        },
        what, s_limit);

    /// <summary>Waits for a member to report a fatal error and returns it, so that it does not fail the test.</summary>
    public async Task<Exception> TakeFailureAsync()
    {
        Exception? failure = null;
        await Deadline.UntilAsync(TryTake, "a failure");
        return failure!;

        bool TryTake()
        {
            lock (_fatal)
                return (failure = _fatal.FirstOrDefault()) is not null && _fatal.Remove(failure);
        }
    }

    public async ValueTask DisposeAsync()
    {
        if (_elections is not null)
            await _elections.DisposeAsync();
        foreach (RunningMember member in Running)
        {
            await Network.LeaveAsync(member.Peers.MemberId);
            await member.DisposeAsync();
        }
        lock (_fatal)
            Assert.Empty(_fatal);
    }

    private static bool IsPassing(EtcdException error) =>
        new[]
        {
            EtcdError.Timeout, EtcdError.TimeoutDueToLeaderFail, EtcdError.TimeoutDueToConnectionLost,
            EtcdError.NoLeader, EtcdError.LeaderChanged, EtcdError.RequestTooManyRequests,
            EtcdError.TimeoutWaitAppliedIndex,
        }.Any(passing => error.Message.EndsWith(passing.Message, StringComparison.Ordinal));

    private static string UrlOf(int number) => $"http://m{number}:2380";

    private static Serilog.Core.Logger Logger() => new LoggerConfiguration().CreateLogger();

    /// <summary>Waits until the Raft loop has handled its queue and has passed on the output.</summary>
    private static async Task PassLoopAsync(RunningMember member)
    {
        // The first call may run in the iteration that handles the queue, before its output is routed.
        for (int call = 0; call < 2; call++)
            await member.Consensus.Loop.InspectAsync(static node => node.Term, CancellationToken.None);
    }

    private bool HaveAppliedTheSame() => Running.DistinctBy(static member => member.Machine.AppliedIndex).Count() == 1;

    private async Task<RunningMember> RemoveAsync(int number)
    {
        await Network.LeaveAsync(IdOf(number));
        Assert.True(_members.TryRemove(number, out RunningMember? member));
        return member;
    }

    /// <summary>Lets the followers of a member that has stopped vote at once, as the real transport does.</summary>
    private void ForgetAsLeader(int number)
    {
        ulong id = IdOf(number);
        foreach (RunningMember member in Running)
        {
            member.Consensus.Loop.Post(node =>
            {
                if (node.Leader == id)
                    node.ForgetLeader();
            });
        }
    }

    private MemberOptions Options(int number, bool joins) => Adjust(new MemberOptions
    {
        Name = $"m{number}",
        DataDirectory = "/data",
        PeerUrls = [UrlOf(number)],
        ClientUrls = [],
        InitialCluster = [.. Enumerable.Range(1, _founders).Select(static founder => (IReadOnlyList<string>)[UrlOf(founder)])],
        Joins = joins ? new WalMetadata(IdOf(number), MemberIds.OfCluster(Enumerable.Range(1, _founders).Select(IdOf))) : null,
        HeartbeatInterval = TimeSpan.FromMilliseconds(50),
        ElectionTimeout = HasShortTimeouts ? TimeSpan.FromSeconds(1) : Elections.MemberTimeout,
        ElectionTickAdvance = HasShortTimeouts,
        Proposals = new ProposerLimits { RequestTimeout = RequestTimeout },
        CatchUpEntries = 5,
        SnapshotCount = 5,
        CheckpointAfterBytes = 200_000,
        Store = new FasterOptions { PageBits = 21, MemoryBits = 23, SegmentBits = 21, RecordsPerSavedIndex = 16 },
    });

    private void OnFatal(Exception error)
    {
        lock (_fatal)
            _fatal.Add(error);
    }
}
