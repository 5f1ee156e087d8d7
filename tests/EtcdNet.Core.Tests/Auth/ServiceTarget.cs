using EtcdNet.Core.Calls;
using EtcdNet.Core.Services;
using EtcdNet.Core.Wiring;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Testing.Permissions;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Auth;

/// <summary>Sends requests to a member's services with the token of a given user.</summary>
internal sealed class ServiceTarget(RunningMember member) : IPermissionTarget
{
    private readonly Dictionary<string, string> _tokens = [];

    public async Task<(IMessage? Answer, string Error)> AskAsync(string? user, IMessage request)
    {
        try
        {
            return await AskAsync(request, new CallContext { Token = await TokenAsync(user) });
        }
        catch (EtcdException refused)
        {
            return (null, refused.Message);
        }
    }

    private async ValueTask<string?> TokenAsync(string? user)
    {
        if (user is null || !member.Machine.Auth.View.Enabled)
            return null;
        if (!_tokens.TryGetValue(user, out string? token))
            _tokens[user] = token = (await member.Services.Auth.AuthenticateAsync(new AuthenticateRequest { Name = user, Password = user }, new CallContext())).Token;
        return token;
    }

    private async Task<(IMessage?, string)> AskAsync(IMessage request, CallContext call)
    {
        MemberServices services = member.Services;
        return request switch
        {
            WatchCreateRequest watch => await WatchAsync(watch, call),
            LeaseKeepAliveRequest renew => await RenewAsync(renew, call),
            _ => (await (request switch
            {
                RangeRequest range => Of(services.Kv.RangeAsync(range, call)),
                PutRequest put => Of(services.Kv.PutAsync(put, call)),
                DeleteRangeRequest delete => Of(services.Kv.DeleteRangeAsync(delete, call)),
                TxnRequest txn => Of(services.Kv.TxnAsync(txn, call)),
                CompactionRequest compaction => Of(services.Kv.CompactAsync(compaction, call)),
                LeaseGrantRequest grant => Of(services.Lease.LeaseGrantAsync(grant, call)),
                LeaseRevokeRequest revoke => Of(services.Lease.LeaseRevokeAsync(revoke, call)),
                LeaseTimeToLiveRequest ask => Of(services.Lease.LeaseTimeToLiveAsync(ask, call)),
                LeaseLeasesRequest list => Of(services.Lease.LeaseLeasesAsync(list, call)),
                MemberListRequest list => Of(services.Cluster.MemberListAsync(list, call)),
                MemberAddRequest add => Of(services.Cluster.MemberAddAsync(add, call)),
                MemberRemoveRequest remove => Of(services.Cluster.MemberRemoveAsync(remove, call)),
                MemberUpdateRequest update => Of(services.Cluster.MemberUpdateAsync(update, call)),
                MemberPromoteRequest promote => Of(services.Cluster.MemberPromoteAsync(promote, call)),
                StatusRequest status => Of(services.Maintenance.StatusAsync(status, call)),
                AlarmRequest alarm => Of(services.Maintenance.AlarmAsync(alarm, call)),
                HashRequest hash => Of(services.Maintenance.HashAsync(hash, call)),
                HashKVRequest hash => Of(services.Maintenance.HashKvAsync(hash, call)),
                DefragmentRequest defragment => Of(services.Maintenance.DefragmentAsync(defragment, call)),
                _ => AskAuthAsync(services.Auth, request, call),
            }), ""),
        };
    }

    private static Task<IMessage> AskAuthAsync(AuthService auth, IMessage request, CallContext call) => request switch
    {
        AuthEnableRequest enable => Of(auth.AuthEnableAsync(enable, call)),
        AuthDisableRequest disable => Of(auth.AuthDisableAsync(disable, call)),
        AuthStatusRequest status => Of(auth.AuthStatusAsync(status, call)),
        AuthUserAddRequest add => Of(auth.UserAddAsync(add, call)),
        AuthUserGetRequest get => Of(auth.UserGetAsync(get, call)),
        AuthUserListRequest list => Of(auth.UserListAsync(list, call)),
        AuthUserDeleteRequest delete => Of(auth.UserDeleteAsync(delete, call)),
        AuthUserGrantRoleRequest grant => Of(auth.UserGrantRoleAsync(grant, call)),
        AuthRoleAddRequest add => Of(auth.RoleAddAsync(add, call)),
        AuthRoleGetRequest get => Of(auth.RoleGetAsync(get, call)),
        AuthRoleListRequest list => Of(auth.RoleListAsync(list, call)),
        AuthRoleDeleteRequest delete => Of(auth.RoleDeleteAsync(delete, call)),
        AuthRoleGrantPermissionRequest grant => Of(auth.RoleGrantPermissionAsync(grant, call)),
        _ => throw new InvalidOperationException(request.Descriptor.Name),
    };

    private static async Task<IMessage> Of<T>(ValueTask<T> answer)
        where T : IMessage => await answer;

    private async Task<(IMessage?, string)> WatchAsync(WatchCreateRequest create, CallContext call)
    {
        using var end = new CancellationTokenSource();
        var requests = new FakeRequests<WatchRequest>();
        var responses = new FakeResponses<WatchResponse>();
        requests.Send(new WatchRequest { CreateRequest = create });
        Task running = member.Services.Watch.WatchAsync(requests, responses, new CallContext { Token = call.Token, Cancellation = end.Token });
        WatchResponse answer = await responses.NextAsync();
        await end.CancelAsync();
        await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return answer.Canceled ? (null, answer.CancelReason) : (answer, "");
    }

    private async Task<(IMessage?, string)> RenewAsync(LeaseKeepAliveRequest renew, CallContext call)
    {
        var requests = new FakeRequests<LeaseKeepAliveRequest>();
        var responses = new FakeResponses<LeaseKeepAliveResponse>();
        requests.Send(renew);
        requests.HalfClose();
        await member.Services.Lease.LeaseKeepAliveAsync(requests, responses, call);
        return (await responses.NextAsync(), "");
    }
}
