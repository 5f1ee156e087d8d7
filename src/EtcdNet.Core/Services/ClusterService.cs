using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Membership;
using EtcdNet.Core.Serving;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Cluster;

namespace EtcdNet.Core.Services;

/// <summary>
/// Implements etcdserverpb.Cluster. As in etcd, response headers carry no revision. With authentication enabled,
/// changes require the root role, and listing members requires any user.
/// </summary>
public sealed class ClusterService
{
    private readonly MembershipStore _members;
    private readonly IReadIndexGate _reads;
    private readonly HeaderSource _headers;

    private readonly AuthGuard _guard;
    private readonly MemberServing _serving;
    private readonly MembershipChanges _changes;
    private readonly AuditLog _audit;

    internal ClusterService(
        MembershipStore members, IReadIndexGate reads, AuthGuard guard, MemberServing serving, HeaderSource headers,
        MembershipChanges changes, AuditLog audit)
    {
        _serving = serving;
        _audit = audit;
        _guard = guard;
        _changes = changes;
        _members = members;
        _reads = reads;
        _headers = headers;
    }

    // Without authentication, authorizing a change needs a quorum. Checking first keeps etcd's prompt errors.
    private ReconfigurationCheck? PrecheckIfOpen => _guard.IsOn || !_serving.IsCurrent ? null : _changes.Check;

    private IEnumerable<Protocol.Etcdserverpb.Member> MemberMessages => _members.Members.Select(ToMessage);

    /// <summary>Adds a member that has not started yet.</summary>
    /// <exception cref="StateMachine.Errors.EtcdException">
    /// MemberBadURLs, MemberNotEnoughStarted, Unhealthy, PeerURLExist, TooManyLearners; or any error of
    /// <c>IProposer.ProposeAsync</c>.
    /// </exception>
    public async ValueTask<MemberAddResponse> MemberAddAsync(MemberAddRequest request, CallContext call)
    {
        MembershipChanges.ThrowUnlessUrls(request.PeerURLs);
        PrecheckIfOpen?.ThrowUnlessAddable(request.IsLearner);
        Caller caller = await _guard.RequireAdminForChangeAsync(call).ConfigureAwait(false);
        Task<StateMachine.Cluster.Member> adding =
            _changes.AddAsync(request.PeerURLs, request.IsLearner, call.Cancellation).AsTask();
        await _audit.WatchAsync(new ValueTask(adding), "MemberAdd", string.Join(',', request.PeerURLs), caller, call)
            .ConfigureAwait(false);
        StateMachine.Cluster.Member added = await adding.ConfigureAwait(false);
        _audit.Note("MemberAdd", $"{added.Id:x} {string.Join(',', added.PeerUrls)}", caller, call);
        return new() { Header = _headers.Header(0), Member = ToMessage(added), Members = { MemberMessages } };
    }

    /// <summary>Removes a member permanently. The member stops when it learns of its removal.</summary>
    /// <exception cref="StateMachine.Errors.EtcdException">
    /// MemberNotFound, MemberNotEnoughStarted, Unhealthy; or any error of <c>IProposer.ProposeAsync</c>.
    /// </exception>
    public async ValueTask<MemberRemoveResponse> MemberRemoveAsync(MemberRemoveRequest request, CallContext call)
    {
        PrecheckIfOpen?.ThrowUnlessRemovable(request.ID);
        Caller caller = await _guard.RequireAdminForChangeAsync(call).ConfigureAwait(false);
        string subject = $"{request.ID:x}";
        await _audit.WatchAsync(
            _changes.RemoveAsync(request.ID, call.Cancellation), "MemberRemove", subject, caller, call)
            .ConfigureAwait(false);
        _audit.Note("MemberRemove", subject, caller, call);
        return new() { Header = _headers.Header(0), Members = { MemberMessages } };
    }

    /// <summary>Changes the peer URLs of a member.</summary>
    /// <exception cref="StateMachine.Errors.EtcdException">
    /// MemberBadURLs, MemberNotFound, PeerURLExist; or any error of <c>IProposer.ProposeAsync</c>.
    /// </exception>
    public async ValueTask<MemberUpdateResponse> MemberUpdateAsync(MemberUpdateRequest request, CallContext call)
    {
        Caller caller = await _guard.RequireAdminForChangeAsync(call).ConfigureAwait(false);
        string subject = $"{request.ID:x} {string.Join(',', request.PeerURLs)}";
        await _audit.WatchAsync(_changes.UpdateAsync(request.ID, request.PeerURLs, call.Cancellation),
            "MemberUpdate", subject, caller, call).ConfigureAwait(false);
        _audit.Note("MemberUpdate", subject, caller, call);
        return new() { Header = _headers.Header(0), Members = { MemberMessages } };
    }

    /// <summary>Promotes a learner to a voter.</summary>
    /// <exception cref="StateMachine.Errors.EtcdException">
    /// MemberNotFound, MemberNotLearner, LearnerNotReady, MemberNotEnoughStarted; or any error of
    /// <c>IProposer.ProposeAsync</c>.
    /// </exception>
    public async ValueTask<MemberPromoteResponse> MemberPromoteAsync(MemberPromoteRequest request, CallContext call)
    {
        Caller caller = await _guard.RequireAdminForChangeAsync(call).ConfigureAwait(false);
        ForwardedUser user = caller.IsAnonymous ? default : new ForwardedUser(call.Token, caller.Name);
        IReadOnlyList<StateMachine.Cluster.Member> members = await AuditPromotionAsync(
            _changes.PromoteAsync(request.ID, user, call.Cancellation).AsTask(), request.ID, caller, call)
            .ConfigureAwait(false);
        return new() { Header = _headers.Header(0), Members = { members.Select(ToMessage) } };
    }

    /// <summary>Lists the members in ascending order of ID.</summary>
    public async ValueTask<MemberListResponse> MemberListAsync(MemberListRequest request, CallContext call)
    {
        if (request.Linearizable)
            await _reads.WaitAsync(call.Cancellation).ConfigureAwait(false);
        await _guard.RequireUserAsync(call).ConfigureAwait(false);
        return new() { Header = _headers.Header(0), Members = { MemberMessages } };
    }

    /// <inheritdoc cref="IPeerReceiver.PromoteAsync"/>
    internal async ValueTask<IReadOnlyList<StateMachine.Cluster.Member>> PromoteForwardedAsync(
        ulong id, ForwardedUser user, string remote, CancellationToken cancellation)
    {
        var call = new CallContext
        {
            Token = user.Token, CertificateUser = user.Name, Remote = remote, Cancellation = cancellation,
        };
        Caller caller = await _guard.RequireAdminForChangeAsync(call).ConfigureAwait(false);
        return await AuditPromotionAsync(_changes.PromoteHereAsync(id, cancellation).AsTask(), id, caller, call)
            .ConfigureAwait(false);
    }

    private async Task<T> AuditPromotionAsync<T>(Task<T> promotion, ulong id, Caller caller, CallContext call)
    {
        string subject = $"{id:x}";
        await _audit.WatchAsync(new ValueTask(promotion), "MemberPromote", subject, caller, call).ConfigureAwait(false);
        _audit.Note("MemberPromote", subject, caller, call);
        return await promotion.ConfigureAwait(false);
    }

    /// <summary>Converts a member to its entry in the member list.</summary>
    public static Protocol.Etcdserverpb.Member ToMessage(StateMachine.Cluster.Member member)
    {
        var message =
            new Protocol.Etcdserverpb.Member { ID = member.Id, Name = member.Name, IsLearner = member.IsLearner };
        message.PeerURLs.AddRange(member.PeerUrls);
        message.ClientURLs.AddRange(member.ClientUrls);
        return message;
    }
}
