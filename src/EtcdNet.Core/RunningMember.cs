using EtcdNet.Core.Auth;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Consensus.Stalls;
using EtcdNet.Core.Features;
using EtcdNet.Core.History;
using EtcdNet.Core.Inspection;
using EtcdNet.Core.Options;
using EtcdNet.Core.Persistence;
using EtcdNet.Core.Policies;
using EtcdNet.Core.Serving;
using EtcdNet.Core.V2;
using EtcdNet.Core.Wiring;
using EtcdNet.Memory;
using EtcdNet.Protocol.Raftpb;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.WriteAhead;
using Google.Protobuf;
using Serilog;

namespace EtcdNet.Core;

/// <summary>
/// A running member. It owns the storage, the consensus threads and the services, and starts and stops them in order.
/// <see cref="Open"/> recovers the data, <see cref="StartAsync"/> completes when the member can serve, and
/// <see cref="DisposeAsync"/> shuts it down gracefully.
/// </summary>
public sealed class RunningMember : IAsyncDisposable
{
    private static readonly TimeSpan s_stopTimeout = TimeSpan.FromSeconds(10);

    private readonly MemberStorage _storage;
    private readonly ILogger _log;
    private readonly MemberCore _core;
    private readonly ConsensusThreads _threads;
    private readonly MemberStartup _startup;
    private readonly CancellationTokenSource _stopping = new();
    private readonly List<IMemberFeature> _features = [];
    private Task? _started;

    private RunningMember(
        MemberOptions options, MemberStorage storage, Action<Exception> fatal, TimeProvider time, ILogger log)
    {
        (_storage, _log) = (storage, log.ForContext<RunningMember>());
        Events = new MemberEvents(() => Parts!, _log);
        var recovered =
            new RecoveredState(storage.Log, storage.Entries, storage.Machine, storage.Configuration, storage);
        _core = new MemberCore(
            recovered, options.ForCore(storage.MemberId, time, log), core => new StageRouter(core, Events), time, log);
        StorageSizing.Report(storage, options, _log);
        _threads = new ConsensusThreads(_core.Loop, _core.Writer, _core.Applier, fatal, log);
        var context = new MemberContext(options, storage, _core, time, log, _stopping.Token);
        Parts = new MemberComponents(context, Events.OnRemoved);
        View = new MemberView(Parts);
        _startup = new MemberStartup(Parts, _threads, fatal, _log);
    }

    /// <summary>The services that implement the client API.</summary>
    public MemberServices Services => Parts.Services;

    /// <summary>Lists keys, their versions and their usage.</summary>
    public KeyInspector Keys => Parts.Keys;

    /// <summary>The service behind the v2 API.</summary>
    public V2Service V2 => Parts.V2;

    /// <summary>The member's settings, with the limits that were derived from the disk and the heap.</summary>
    public MemberOptions Options => View.Options;

    /// <summary>What features may use of this member.</summary>
    public MemberView View { get; }

    /// <summary>This member's view of the consensus state.</summary>
    public IConsensusStatus Status => _core.State;

    /// <summary>The members after the committed part of the recovered log. They are never updated.</summary>
    public StateMachine.Cluster.MembershipStore StoredMembers => _storage.StoredMembers;

    /// <summary>The applied members, or <see cref="StoredMembers"/> while the recovered log is replayed.</summary>
    public StateMachine.Cluster.MembershipStore LatestMembers => _storage.LatestMembers;

    /// <summary>The history that this member belongs to.</summary>
    public MemberHistory History => _storage.History;

    /// <summary>Whether this member's state differs from that of a majority, so that it must not serve it.</summary>
    public Divergence Divergence => _core.State.Divergence;

    /// <summary>Whether this member makes progress.</summary>
    public MemberProgress Progress => _core.Progress;

    /// <summary>Whether this member may serve.</summary>
    public MemberServing Serving => Parts.Serving;

    /// <summary>The replicated state.</summary>
    public StateMachine.StateMachine Machine => _storage.Machine;

    /// <summary>Confirms that reads are linearizable; for health checks.</summary>
    public IReadIndexGate Reads => _core.Reads;

    /// <summary>
    /// Whether the configured root user has yet to enable authentication. If so, do not serve clients until
    /// <see cref="StartAsync"/> has completed.
    /// </summary>
    public bool AwaitsRoot => Parts.Auth.RootUserBootstrap is { IsDue: true };

    /// <summary>Completes when <see cref="MayLackAccessChange"/> is false, or only a leader can clear it.</summary>
    public Task AccessReplayed => _core.AccessRecovery.Replayed;

    /// <summary>
    /// Whether the member may have enforced a change of access before its restart that it has not applied again. If so,
    /// its users and roles must not authorize anyone.
    /// </summary>
    public bool MayLackAccessChange => !_core.AccessRecovery.IsComplete && !History.IsCurrent;

    /// <summary>Authorizes administrative requests that are not RPCs.</summary>
    public IAdminAuthorizer Administration => Parts.Auth.Guard;

    /// <summary>Receives messages and requests from the peer transport.</summary>
    public IPeerReceiver Receiver => Parts.Receiver;

    /// <summary>
    /// Completes when this member has been permanently removed from its cluster. The process should exit a few election
    /// timeouts later, because peers may still need to learn from it that the removal is committed.
    /// </summary>
    public Task Removed => Events.Removed;

    /// <inheritdoc cref="ConsensusState.WasVoter"/>
    public bool WasVoter => _core.State.WasVoter;

    /// <summary>Whether this member is a voter and knows a leader.</summary>
    public bool IsVoterWithLeader => _core.IsVoterWithLeader();

    /// <summary>The budget for connections and work in flight.</summary>
    public MemoryBudget Memory => Parts.Capacity.Memory;

    /// <summary>The threads for the member's long work.</summary>
    public WorkLanes Lanes => Parts.Context.Lanes;

    internal MemberComponents Parts { get; }

    internal MemberEvents Events { get; }

    internal IReadOnlyList<IMemberFeature> Features => _features;

    /// <summary>Recovers a member from its data directory, or bootstraps a new one if the directory is empty.</summary>
    /// <param name="options">The member's settings.</param>
    /// <param name="fatal">Called when the member cannot continue and the process must exit.</param>
    /// <param name="time">The clock.</param>
    /// <param name="log">The process log.</param>
    /// <param name="walObserver">Notified of every WAL sync; may be null.</param>
    /// <exception cref="Storage.DataDirectoryException">The directory cannot be used.</exception>
    public static RunningMember Open(
        MemberOptions options, Action<Exception> fatal, TimeProvider time, ILogger log,
        IWalObserver? walObserver = null) => Open(options, FileDisk.Create(), fatal, time, log, walObserver);

    /// <summary>Opens a member on the given disk, which may be simulated.</summary>
    internal static RunningMember Open(
        MemberOptions options, IDisk disk, Action<Exception> fatal, TimeProvider time, ILogger log,
        IWalObserver? walObserver = null)
    {
        options = MemorySizing.Fit(StorageSizing.Fit(options, disk));
        MemberStorage storage = MemberStorage.Open(options, disk, time, log, walObserver);
        try
        {
            var member = new RunningMember(options, storage, fatal, time, log);
            // A disabled disk ends the member, also if the failing caller carries on or another thread waits for it.
            disk.OnFailure(member._threads.Fail);
            return member;
        }
        catch
        {
            storage.Dispose();
            throw;
        }
    }

    /// <inheritdoc cref="AuthGuard.IdentifyAsync"/>
    public ValueTask<StateMachine.Auth.Caller> IdentifyAsync(Calls.CallContext call) =>
        Parts.Auth.Guard.IdentifyAsync(call);

    /// <summary>Prepares the member to enforce a policy. Call it at most once, before clients are served.</summary>
    /// <param name="rejected">Receives the limit and the policy entry of each rejection.</param>
    /// <param name="time">The clock of the rate limits; null for the system clock.</param>
    public PolicyEnforcer EnablePolicy(Action<string, string> rejected, TimeProvider? time = null) =>
        Parts.EnablePolicy(rejected, time ?? TimeProvider.System, _log);

    /// <summary>Adds a feature that uses <see cref="View"/>. Call before <see cref="StartAsync"/>.</summary>
    public void Attach(IMemberFeature feature) =>
        _features.Add(_started is null ? feature : throw new InvalidOperationException("the member has started"));

    /// <summary>Connects the member to its peers. Call before <see cref="StartAsync"/>.</summary>
    /// <param name="transport">Sends Raft messages.</param>
    /// <param name="client">
    /// Sends non-Raft requests. If null, checks treat all peers as disconnected, and leader-only requests fail on a
    /// follower.
    /// </param>
    /// <param name="history">Exchanges history cards. If null, the member takes part in Raft at once.</param>
    public void Connect(IPeerTransport transport, IPeerClient? client = null, IHistoryChannel? history = null)
    {
        _startup.HistoryChannel = history;
        if (history is not null)
            _core.Loop.Admitted = History.Admitted;
        _core.Connect(transport, client);
        transport.MembersChanged(Machine.Members.Members, Machine.Members.Removed);
    }

    /// <summary>
    /// Prepares a shutdown: stops expiring leases, and transfers the leadership if another member can take it.
    /// </summary>
    public Task LeaveLeadershipAsync(CancellationToken cancellation)
    {
        Parts.Leases.Expirer.StopExpiring();
        return Parts.Cluster.Leadership.LeaveAsync(cancellation);
    }

    /// <summary>Proposes a single-member change and waits until this member has applied it.</summary>
    /// <exception cref="EtcdException">
    /// The change conflicts with the membership, there is no leader, or it timed out.
    /// </exception>
    public async ValueTask ChangeMemberAsync(ConfChange change, CancellationToken cancellation) =>
        await _core.Proposer.ProposeConfChangeAsync(change, cancellation).ConfigureAwait(false);

    /// <summary>Replaces this member's peer URLs in the member list.</summary>
    /// <inheritdoc cref="ChangeMemberAsync" path="/exception"/>
    public ValueTask MoveAsync(IReadOnlyList<string> peerUrls, CancellationToken cancellation)
    {
        var self = new Member { Id = History.Record.MemberId, PeerUrls = [.. peerUrls] };
        ByteString context = ByteString.CopyFrom(MemberJson.WriteContext(self));
        return ChangeMemberAsync(
            new() { Type = ConfChangeType.ConfChangeUpdateNode, NodeId = self.Id, Context = context }, cancellation);
    }

    /// <summary>
    /// Starts the threads. Completes when a leader is known and the member has applied its log and published its name
    /// and URLs.
    /// </summary>
    public Task StartAsync(CancellationToken cancellation) =>
        _started = _startup.RunAsync(Events.LeaderKnown, _features, cancellation);

    /// <summary>
    /// Shuts down gracefully: fails streams and waits with "server stopped", finishes the queued log work, writes a
    /// checkpoint and closes the files. If a consensus thread has failed, or fails in the meantime, it continues as
    /// <see cref="AbandonAsync"/>.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        await Task.WhenAny(WaitForJobsAsync(), _threads.Failed).ConfigureAwait(false);
        Parts.Stop();
        if (!_threads.Stop())
        {
            await AbandonAsync().ConfigureAwait(false);
            return;
        }
        Parts.Auth.StopTokens();
        _core.Dispose();
        if (_startup.HasStartedThreads && !Divergence.IsFound)
            await Task.WhenAll(_features.Select(static feature => feature.StopAsync())).ConfigureAwait(false);
        _storage.Dispose();
        Release();
    }

    /// <summary>
    /// Stops the member as if its process had been killed: it writes no checkpoint or clean-shutdown marker, and blocks
    /// further disk writes. Use it after a fatal error or to simulate a crash.
    /// </summary>
    /// <returns>
    /// False if a thread did not exit. The member's memory then stays allocated, and the data directory stays locked
    /// until any write in progress has finished.
    /// </returns>
    public async ValueTask<bool> AbandonAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        // Clients and jobs may be waiting for a thread that has failed.
        _core.EndWaits();
        _threads.FailClientsOfApplier();
        await WaitForJobsAsync().WaitAsync(s_stopTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Parts.Stop();
        bool hasEnded = _threads.Abandon(s_stopTimeout);
        if (hasEnded)
            Parts.Capacity.Housekeeping.Abandon();
        Parts.Auth.StopTokens();
        _core.Dispose();
        _storage.Abandon(isInUse: !hasEnded);
        Release();
        return hasEnded;
    }

    private async Task WaitForJobsAsync()
    {
        // Wait for startup first, because it starts the other jobs.
        await (_started ?? Task.CompletedTask).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _startup.WaitForJobsAsync().ConfigureAwait(false);
    }

    private void Release()
    {
        Parts.Dispose();
        foreach (IDisposable feature in _features.OfType<IDisposable>())
            feature.Dispose();
        _stopping.Dispose();
    }
}
