using EtcdNet.Core.Calls;
using EtcdNet.Core.Tests.Auth;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Inspection;

/// <summary>Tests browsing, key history and usage on running members.</summary>
public sealed class KeyInspectorTests
{
    [Fact]
    public async Task Responses_do_not_depend_on_keys_that_the_caller_may_not_read()
    {
        await using ClusterWorld world = await AuthClusterTests.StartAsync(1);
        RunningMember member = world[1];
        CallContext root = await LoginAsync(member, "root"), bob = await LoginAsync(member, "bob");
        var permission = new Protocol.Authpb.Permission { Key = Bytes("s/public") };
        await member.Services.Auth.RoleGrantPermissionAsync(new() { Name = "b", Perm = permission }, root);
        await PutAsync(member, root, "b/1", "b/2", "s/public");
        var browse = new BrowseRequest { Limit = 2 };
        BrowseResponse page = await member.Keys.BrowseAsync(browse, bob);
        UsageResponse usage = await member.Keys.UsageAsync(new(), bob);
        Assert.Equal("b/=2 s/=1", string.Join(' ', page.Entries.Select(e => $"{e.Name.ToStringUtf8()}={e.Keys}")));
        Assert.Equal(3, usage.Total.Keys);

        await PutAsync(member, root, "a/1", "c", "s/private", "s/private", "s/public2", "z/1");
        page.Revision = usage.Revision = member.Machine.Store.CurrentRevision;
        Assert.Equal(page, await member.Keys.BrowseAsync(browse, bob));
        Assert.Equal(usage, await member.Keys.UsageAsync(new(), bob));
        Assert.Empty((await member.Keys.BrowseAsync(new() { Prefix = Bytes("z/") }, bob)).Entries);
        Assert.Equal(8, (await member.Keys.UsageAsync(new(), root)).Total.Keys);
        Assert.Single((await member.Keys.KeyHistoryAsync(new() { Key = Bytes("s/public") }, bob)).Versions);
        await AssertFailsAsync(
            EtcdError.PermissionDenied, member.Keys.KeyHistoryAsync(new() { Key = Bytes("s/private") }, bob).AsTask());

        await AssertAllFailAsync(EtcdError.UserEmpty, member, new CallContext());
        await member.Services.Auth.UserRevokeRoleAsync(new() { Name = "bob", Role = "b" }, root);
        Assert.Empty((await member.Keys.BrowseAsync(browse, bob)).Entries);
        Assert.Equal(new UsageGroup(), (await member.Keys.UsageAsync(new(), bob)).Total);
        await member.Services.Auth.UserDeleteAsync(new() { Name = "bob" }, root);
        await AssertAllFailAsync(EtcdError.InvalidAuthToken, member, bob);
        await AssertAllFailAsync(EtcdError.PermissionDenied, member, new CallContext { CertificateUser = "bob" });
    }

    [Fact]
    public async Task Deletions_count_as_history_until_they_are_compacted()
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        RunningMember member = world[1];
        var call = new CallContext();
        await PutAsync(member, call, "k", "k", "gone/1");
        await member.Services.Kv.DeleteRangeAsync(new() { Key = Bytes("gone"), RangeEnd = Bytes("z") }, call);
        await PutAsync(member, call, "k");
        Assert.Equal("6:1 5:0 3:2 2:1", await HistoryAsync(member, before: 0, limit: 0));
        Assert.Equal("5:0 3:2 more", await HistoryAsync(member, before: 6, limit: 2));
        Assert.Equal(Bytes("k"), Assert.Single((await member.Keys.BrowseAsync(new(), call)).Entries).Name);
        // The put has the key and three numbers, and the deletion has only the key.
        var gone = new UsageGroup { Prefix = Bytes("gone/"), HistoryBytes = 14 + 8 };
        Assert.Contains(gone, (await member.Keys.UsageAsync(new(), call)).Groups);

        await member.Services.Kv.CompactAsync(new CompactionRequest { Revision = 4 }, call);
        Assert.Equal("6:1 5:0 3:2", await HistoryAsync(member, before: 0, limit: 3));
        await member.Services.Kv.CompactAsync(new CompactionRequest { Revision = 5, Physical = true }, call);
        Assert.Equal("6:1", await HistoryAsync(member, before: 0, limit: 0));
        var remaining = new UsageGroup { Keys = 1, LiveBytes = 9 };
        Assert.Equal(remaining, Assert.Single((await member.Keys.UsageAsync(new(), call)).Groups));
    }

    [Fact]
    public async Task Calls_fail_without_a_leader()
    {
        await using var world = new ClusterWorld(2);
        await world.StartAllAsync();
        await world.StopAsync(2);
        await world.IsolateAsync(world[1]);
        await AssertAllFailAsync(EtcdError.NoLeader, world[1], new CallContext());
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    private static async Task<CallContext> LoginAsync(RunningMember member, string user) =>
        new() { Token = await AuthClusterTests.TokenAsync(member, user) };

    private static async Task PutAsync(RunningMember member, CallContext call, params string[] keys)
    {
        foreach (string key in keys)
            await member.Services.Kv.PutAsync(new PutRequest { Key = Bytes(key) }, call);
    }

    private static async Task<string> HistoryAsync(RunningMember member, long before, int limit)
    {
        var request = new KeyHistoryRequest { Key = Bytes("k"), BeforeRevision = before, Limit = limit };
        KeyHistoryResponse history = await member.Keys.KeyHistoryAsync(request, new CallContext());
        return string.Join(' ', history.Versions.Select(static entry => $"{entry.ModRevision}:{entry.Version}"))
            + (history.More ? " more" : "");
    }

    private static async Task AssertAllFailAsync(EtcdError error, RunningMember member, CallContext call)
    {
        await AssertFailsAsync(error, member.Keys.BrowseAsync(new(), call).AsTask());
        await AssertFailsAsync(error, member.Keys.KeyHistoryAsync(new() { Key = Bytes("b/1") }, call).AsTask());
        await AssertFailsAsync(error, member.Keys.UsageAsync(new(), call).AsTask());
    }

    private static async Task AssertFailsAsync(EtcdError error, Task call) =>
        Assert.Equal(error.Message, (await Assert.ThrowsAsync<EtcdException>(() => call)).Message);
}
