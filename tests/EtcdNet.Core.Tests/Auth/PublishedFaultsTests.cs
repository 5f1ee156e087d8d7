using EtcdNet.Core.Calls;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Core.Wiring;
using EtcdNet.Protocol.Authpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Testing.Permissions;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Auth;

/// <summary>Checks a complete member against the authorization vulnerabilities published for etcd.</summary>
public sealed class PublishedFaultsTests : IAsyncLifetime
{
    private static readonly string s_denied = EtcdError.PermissionDenied.Message;
    private static readonly ByteString s_own = ByteString.CopyFromUtf8("b1");
    private static readonly ByteString s_secret = ByteString.CopyFromUtf8("secret");
    private ClusterWorld _world = null!;
    private ServiceTarget _member = null!;

    public async ValueTask InitializeAsync()
    {
        _world = await AuthClusterTests.StartAsync(1);
        _member = new ServiceTarget(_world[1]);
        await DoAsync("root", new PutRequest { Key = s_own, Value = s_own });
        await DoAsync("root", new PutRequest { Key = s_secret, Value = s_secret });
    }

    public async ValueTask DisposeAsync() => await _world.DisposeAsync();

    // GHSA-xg4h-6gfc-h4m8
    [Fact]
    public async Task The_right_to_read_one_key_opens_no_watch_without_an_end()
    {
        await DoAsync("root", new AuthRoleAddRequest { Name = "one" });
        await DoAsync("root", new AuthRoleGrantPermissionRequest { Name = "one", Perm = new Permission { Key = ByteString.CopyFromUtf8("one") } });
        await DoAsync("root", new AuthUserGrantRoleRequest { User = "bob", Role = "one" });
        Assert.Equal("", await ErrorAsync("bob", new WatchCreateRequest { Key = ByteString.CopyFromUtf8("one") }));
        foreach (string end in (string[])["\0", "onf", "one\0\0"])
            Assert.Contains(s_denied, await ErrorAsync("bob", new WatchCreateRequest { Key = ByteString.CopyFromUtf8("one"), RangeEnd = ByteString.CopyFromUtf8(end) }), StringComparison.Ordinal);
    }

    // CVE-2026-33343
    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task Nested_transactions_are_no_way_around_permissions(int depth)
    {
        RequestOp[] operations =
        [
            new() { RequestRange = new RangeRequest { Key = s_secret } },
            new() { RequestPut = new PutRequest { Key = s_secret } },
            new() { RequestDeleteRange = new DeleteRangeRequest { Key = s_secret } },
        ];
        foreach (RequestOp operation in operations)
            Assert.Equal(s_denied, await ErrorAsync("bob", Nested(operation, depth)));
        Assert.Equal("", await ErrorAsync("bob", Nested(new RequestOp { RequestRange = new RangeRequest { Key = s_own } }, depth)));
    }

    // CVE-2026-33413
    [Fact]
    public async Task Maintenance_alarms_and_leases_are_not_for_everybody()
    {
        await DoAsync("root", new LeaseGrantRequest { ID = 5, TTL = 600 });
        await DoAsync("root", new PutRequest { Key = s_secret, Lease = 5 });
        IMessage[] requests =
        [
            new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Activate, Alarm = AlarmType.Nospace },
            new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Deactivate, Alarm = AlarmType.Nospace },
            new DefragmentRequest(), new HashRequest(), new HashKVRequest(), new CompactionRequest { Revision = 1 },
            new LeaseRevokeRequest { ID = 5 }, new LeaseKeepAliveRequest { ID = 5 },
        ];
        foreach (IMessage request in requests)
        {
            Assert.Equal(s_denied, await ErrorAsync("bob", request));
            Assert.Equal(EtcdError.UserEmpty.Message, await ErrorAsync(null, request));
        }
        Assert.Empty(_world[1].Machine.Alarms.Get(AlarmType.None));
        Assert.True(_world[1].Machine.Leases.Contains(5));
    }

    [Fact]
    public async Task Leases_do_not_tell_keys_that_their_reader_may_not_read()
    {
        await DoAsync("root", new LeaseGrantRequest { ID = 5, TTL = 600 });
        await DoAsync("root", new PutRequest { Key = s_secret, Lease = 5 });
        Assert.Equal(s_denied, await ErrorAsync("bob", new LeaseTimeToLiveRequest { ID = 5, Keys = true }));
        Assert.Equal(s_denied, await ErrorAsync("bob", new LeaseLeasesRequest()));
    }

    [Fact]
    public async Task Puts_inside_of_transactions_are_judged_by_what_they_tell_and_by_their_leases()
    {
        await DoAsync("root", new AuthRoleGrantPermissionRequest { Name = "b", Perm = new Permission { Key = s_secret, PermType = Permission.Types.Type.Write } });
        await DoAsync("root", new LeaseGrantRequest { ID = 5, TTL = 600 });
        await DoAsync("root", new PutRequest { Key = ByteString.CopyFromUtf8("foreign"), Lease = 5 });
        foreach (int depth in (int[])[0, 1])
        {
            Assert.Equal("", await ErrorAsync("bob", Nested(new RequestOp { RequestPut = new PutRequest { Key = s_secret } }, depth)));
            Assert.Equal(s_denied, await ErrorAsync("bob", Nested(new RequestOp { RequestPut = new PutRequest { Key = s_secret, PrevKv = true } }, depth)));
            Assert.Equal(s_denied, await ErrorAsync("bob", Nested(new RequestOp { RequestPut = new PutRequest { Key = s_own, Lease = 5 } }, depth)));
        }
    }

    [Fact]
    public async Task A_change_of_its_urls_makes_no_learner_a_voter()
    {
        using LoopbackPort first = new(), second = new();
        var added = (MemberAddResponse)await DoAsync("root", new MemberAddRequest { PeerURLs = { first.Url }, IsLearner = true });
        await DoAsync("root", new MemberUpdateRequest { ID = added.Member.ID, PeerURLs = { second.Url } });
        StateMachine.Cluster.Member learner = _world[1].Machine.Members.Members.Single(member => member.Id == added.Member.ID);
        Assert.Equal((true, second.Url), (learner.IsLearner, learner.PeerUrls[0]));
        Assert.Single(((Core.Consensus.ConsensusState)_world[1].Status).Configuration.Voters);
    }

    [Theory]
    [InlineData("deleted")]
    [InlineData("password")]
    [InlineData("disabled")]
    public async Task Tokens_end_with_what_they_stand_for(string how)
    {
        MemberServices services = _world[1].Services;
        string token = await AuthClusterTests.TokenAsync(_world[1], "bob");
        await services.Kv.RangeAsync(new RangeRequest { Key = s_own }, new CallContext { Token = token });
        switch (how)
        {
            case "deleted":
                await DoAsync("root", new AuthUserDeleteRequest { Name = "bob" });
                await DoAsync("root", new AuthUserAddRequest { Name = "bob", Password = "bob" });
                await DoAsync("root", new AuthUserGrantRoleRequest { User = "bob", Role = "b" });
                break;
            case "password":
                await services.Auth.UserChangePasswordAsync(
                    new AuthUserChangePasswordRequest { Name = "bob", Password = "new" }, new CallContext { Token = await AuthClusterTests.TokenAsync(_world[1], "root") });
                break;
            default:
                await DoAsync("root", new AuthDisableRequest());
                await DoAsync(null, new AuthEnableRequest());
                break;
        }
        EtcdException refused = await Assert.ThrowsAsync<EtcdException>(async () => await services.Kv.RangeAsync(new RangeRequest { Key = s_own }, new CallContext { Token = token }));
        Assert.Equal(EtcdError.InvalidAuthToken.Message, refused.Message);
    }

    private static TxnRequest Nested(RequestOp operation, int depth)
    {
        for (; depth > 0; depth--)
            operation = new RequestOp { RequestTxn = new TxnRequest { Success = { operation } } };
        return new TxnRequest { Success = { operation } };
    }

    private async Task<string> ErrorAsync(string? user, IMessage request) => (await _member.AskAsync(user, request)).Error;

    private async Task<IMessage> DoAsync(string? user, IMessage request)
    {
        (IMessage? answer, string error) = await _member.AskAsync(user, request);
        Assert.Equal("", error);
        return answer!;
    }
}
