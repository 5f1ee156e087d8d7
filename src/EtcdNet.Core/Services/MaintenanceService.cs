using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Apply;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Consensus.Stalls;
using EtcdNet.Core.Membership;
using EtcdNet.Core.Versioning;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Runtime;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.Core.Services;

/// <summary>
/// Implements etcdserverpb.Maintenance: status, alarms, hashes, defragmentation, snapshots, downgrades and leadership
/// transfer.
/// </summary>
public sealed class MaintenanceService
{
    // The size to report for an empty store. JSON output omits a size of zero, and tools then treat it as missing.
    // etcd's empty database is not zero bytes either.
    private const long EmptyDatabaseBytes = 4096;

    // Clients can raise alarms for any member ID. The alarms that members raise themselves are never rejected.
    private const int AlarmsMax = 256;

    private readonly StateMachine.StateMachine _machine;
    private readonly ConsensusState _state;
    private readonly IProposer _proposer;
    private readonly IReadIndexGate _reads;
    private readonly AuthGuard _guard;
    private readonly HeaderSource _headers;
    private readonly QuotaGuard _quota;
    private readonly Func<Action, bool> _runOnApplier;
    private readonly Leadership _leadership;
    private readonly Func<Task> _defragment;
    private readonly HealthService _health;
    private readonly DowngradeJob _downgrade;
    private readonly DatabaseSnapshots _snapshots;
    private readonly AuditLog _audit;
    private readonly WorkLanes _lanes;
    private readonly CancellationToken _stopped;

    internal MaintenanceService(
        StateMachine.StateMachine machine, ConsensusState state, IProposer proposer,
        IReadIndexGate reads, AuthGuard guard, HeaderSource headers, QuotaGuard quota, Func<Action, bool> runOnApplier,
        Func<Task> defragment, Leadership leadership, HealthService health, DatabaseSnapshots snapshots, AuditLog audit,
        WorkLanes lanes, CancellationToken stopped)
    {
        _lanes = lanes;
        _stopped = stopped;
        _audit = audit;
        _leadership = leadership;
        _machine = machine;
        _state = state;
        _proposer = proposer;
        _reads = reads;
        _guard = guard;
        _headers = headers;
        _quota = quota;
        _runOnApplier = runOnApplier;
        _defragment = defragment;
        _health = health;
        _snapshots = snapshots;
        _downgrade = new DowngradeJob(machine.Members, proposer, reads);
    }

    /// <summary>Returns the member's stalled stage, or null.</summary>
    public required Func<Stall?> FindStall { get; init; }

    /// <summary>Returns this member's status without contacting other members.</summary>
    public async ValueTask<StatusResponse> StatusAsync(StatusRequest request, CallContext call)
    {
        await _guard.RequireUserAsync(call).ConfigureAwait(false);
        return LocalStatus();
    }

    /// <summary>Returns this member's status without authorizing a caller.</summary>
    public StatusResponse LocalStatus()
    {
        ConsensusStatus status = _state.Current;
        var response = new StatusResponse
        {
            Header = _headers.Header(_machine.Store.CurrentRevision),
            Version = EtcdVersion.ServerIn(_machine.Members.ClusterVersion),
            StorageVersion = EtcdVersion.Storage(_machine.Members.ClusterVersion),
            DbSize = Math.Max(_machine.Backend.SizeInBytes, EmptyDatabaseBytes),
            DbSizeInUse = Math.Max(_machine.Backend.SizeInUseInBytes, EmptyDatabaseBytes),
            DbSizeQuota = Math.Max(_quota.QuotaBytes, 0),
            Leader = status.Leader,
            RaftIndex = status.CommitIndex,
            RaftTerm = status.Term,
            RaftAppliedIndex = status.AppliedIndex,
            IsLearner = status.IsLearner,
            DowngradeInfo = _downgrade.Info,
        };
        if (status.Leader == 0)
            response.Errors.Add(EtcdError.NoLeader.Message);
        if (_state.Divergence.IsFound)
            response.Errors.Add(Divergence.Error.Message);
        if (FindStall() is { } stall)
            response.Errors.Add(stall.Message);
        foreach (AlarmMember alarm in _machine.Alarms.Get(AlarmType.None))
            response.Errors.Add(
                $"{(alarm.MemberID == 0 ? "" : $"memberID:{alarm.MemberID} ")}alarm:{AlarmName(alarm.Alarm)} ");
        return response;
    }

    /// <summary>Lists, activates or deactivates alarms. Any user may list them.</summary>
    public async ValueTask<AlarmResponse> AlarmAsync(AlarmRequest request, CallContext call)
    {
        if (request.Action == AlarmRequest.Types.AlarmAction.Get)
            await _guard.RequireUserAsync(call).ConfigureAwait(false);
        else
            await _guard.RequireAdminForChangeAsync(call).ConfigureAwait(false);
        if (request.Action == AlarmRequest.Types.AlarmAction.Activate)
            ThrowIfTooManyAlarms(request);
        var proposal = new InternalRaftRequest { Alarm = request };
        var response = (AlarmResponse)await _audit.WatchAsync(
            _guard.ProposeAsync(_proposer, proposal, call, call.Cancellation), proposal, call).ConfigureAwait(false);
        // The member has caught up now, and may have learned that authentication is enabled.
        if (request.Action == AlarmRequest.Types.AlarmAction.Get)
            await _guard.RequireUserAsync(call).ConfigureAwait(false);
        _audit.Note(proposal, call);
        response.Header ??= new ResponseHeader();
        response.Header.Revision = _machine.Store.CurrentRevision;
        _headers.Complete(response.Header);
        return response;
    }

    /// <summary>Hashes this member's entire state at the time of the call, without blocking writes.</summary>
    /// <exception cref="EtcdException">Stopped.</exception>
    public async ValueTask<HashResponse> HashAsync(HashRequest request, CallContext call)
    {
        await _guard.RequireAdminAsync(call).ConfigureAwait(false);
        await ReserveForHashAsync(call).ConfigureAwait(false);
        while (true)
        {
            using PinnedHash pinned = await PinHashAsync(call.Cancellation).ConfigureAwait(false);
            await _lanes.Scans.EnterAsync(call.Cancellation);
            if (pinned.Compute(call.Cancellation) is { } hash)
                return new HashResponse { Header = _headers.Header(pinned.Revision), Hash = hash };
        }
    }

    /// <summary>
    /// Hashes the keys at a revision. The result is equal on all members, and equal to etcd's for the same history.
    /// </summary>
    /// <exception cref="EtcdException">Compacted, FutureRev.</exception>
    public async ValueTask<HashKVResponse> HashKvAsync(HashKVRequest request, CallContext call)
    {
        await _guard.RequireAdminAsync(call).ConfigureAwait(false);
        await _reads.WaitAsync(call.Cancellation).ConfigureAwait(false);
        // The entries that were applied meanwhile may have enabled authentication.
        await _guard.RequireAdminAsync(call).ConfigureAwait(false);
        await ReserveForHashAsync(call).ConfigureAwait(false);
        await _lanes.Scans.EnterAsync(call.Cancellation);
        KvHashResult hash = _machine.HashKv(request.Revision, call.Cancellation);
        return new HashKVResponse
        {
            Header = _headers.Header(hash.CurrentRevision),
            Hash = hash.Hash,
            CompactRevision = hash.CompactRevision,
            HashRevision = hash.Revision,
        };
    }

    /// <summary>
    /// Reclaims all unused space on this member without blocking reads or writes, and responds when it is done. As in
    /// etcd, the response has no header. Space is also reclaimed automatically when enough is unused.
    /// </summary>
    public async ValueTask<DefragmentResponse> DefragmentAsync(DefragmentRequest request, CallContext call)
    {
        await _guard.RequireAdminAsync(call).ConfigureAwait(false);
        Task done = await StageCall
            .RunAsync(_runOnApplier, () => TrackDefragmentationAsync(_defragment()), null, _stopped, call.Cancellation)
            .ConfigureAwait(false);
        await StageCall.WaitAsync(done, _stopped, call.Cancellation).ConfigureAwait(false);
        return new DefragmentResponse();
    }

    // A hash lists all revisions, and reads each record through a buffer of the store into one of its own.
    private ValueTask ReserveForHashAsync(CallContext call) => ResponseMemory.ReserveAsync(
        call,
        PinnedHistory.WindowBytesFor(_machine.Store.Footprint.Revisions)
        + (2 * Math.Min(_machine.Backend.SizeInUseInBytes, ResponseMemory.OfRecord(_proposer.RequestBytesMax))));

    private Task<PinnedHash> PinHashAsync(CancellationToken cancellation) =>
        StageCall.RunAsync(_runOnApplier, _machine.PinHash, static hash => hash.Dispose(), _stopped, cancellation);

    /// <summary>
    /// Updates the health status for the duration of a defragmentation, which continues even if the client disconnects.
    /// </summary>
    private async Task TrackDefragmentationAsync(Task defragmentation)
    {
        _health.DefragmentationBegins();
        try
        {
            await defragmentation.ConfigureAwait(false);
        }
        finally
        {
            _health.DefragmentationEnds();
        }
    }

    /// <summary>
    /// Sends this member's state at the time of the call as an etcd database file, followed by its SHA-256. Needs no
    /// leader.
    /// </summary>
    /// <exception cref="EtcdException">
    /// Stopped, or Compacted if the client is so slow that it would block compactions.
    /// </exception>
    public async Task SnapshotAsync(
        SnapshotRequest request, IResponseStream<SnapshotResponse> responses, CallContext call)
    {
        await _guard.RequireAdminAsync(call).ConfigureAwait(false);
        // The pinned state can be newer, and authentication may be enabled in it.
        await _snapshots.SendAsync(responses, call, () => _guard.RequireAdminAsync(call).AsTask())
            .ConfigureAwait(false);
    }

    /// <summary>
    /// Validates, enables or cancels a downgrade, which allows members of the previous minor version to join.
    /// </summary>
    /// <exception cref="EtcdException">
    /// WrongDowngradeVersionFormat, InvalidDowngradeTargetVersion, DowngradeInProcess, NoInflightDowngrade,
    /// ClusterVersionUnavailable.
    /// </exception>
    public async ValueTask<DowngradeResponse> DowngradeAsync(DowngradeRequest request, CallContext call)
    {
        await _guard.RequireAdminForChangeAsync(call).ConfigureAwait(false);
        string version = await _downgrade.RunAsync(request, call.Cancellation).ConfigureAwait(false);
        return new DowngradeResponse { Header = _headers.Header(_machine.Store.CurrentRevision), Version = version };
    }

    /// <summary>
    /// Transfers leadership and responds when the target is the leader. As in etcd, the response has no header.
    /// </summary>
    /// <exception cref="EtcdException">NotLeader, BadLeaderTransferee, TimeoutLeaderTransfer.</exception>
    public async ValueTask<MoveLeaderResponse> MoveLeaderAsync(MoveLeaderRequest request, CallContext call)
    {
        await _guard.RequireAdminAsync(call).ConfigureAwait(false);
        await _leadership.MoveAsync(request.TargetID, call.Cancellation).ConfigureAwait(false);
        return new MoveLeaderResponse();
    }

    private void ThrowIfTooManyAlarms(AlarmRequest wanted)
    {
        AlarmMember[] active = _machine.Alarms.Get(AlarmType.None);
        if (active.Length >= AlarmsMax
            && !active.Any(alarm => alarm.MemberID == wanted.MemberID && alarm.Alarm == wanted.Alarm))
            throw new EtcdException(GrpcStatus.ResourceExhausted, "etcdserver: too many alarms; disarm some first");
    }

    private static string AlarmName(AlarmType alarm) => alarm switch
    {
        AlarmType.Nospace => "NOSPACE",
        AlarmType.Corrupt => "CORRUPT",
        _ => "NONE",
    };
}
