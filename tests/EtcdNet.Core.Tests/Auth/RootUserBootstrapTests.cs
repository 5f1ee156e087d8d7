using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Services;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Auth;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Auth;

/// <summary>Tests creating the first user of a new cluster.</summary>
public sealed class RootUserBootstrapTests
{
    private static readonly CallContext s_nobody = new();

    [Theory]
    [InlineData("root", 0)]
    [InlineData("root", 1)]
    [InlineData("root", 2)]
    [InlineData("root", 3)]
    [InlineData("admin", 0)]
    [InlineData("admin", 3)]
    [InlineData("admin", 4)]
    [InlineData("admin", 5)]
    public async Task A_start_goes_on_where_an_earlier_one_was_cut_off(string name, int done)
    {
        await using ClusterWorld world = await StartedWithoutAsync();
        AuthService auth = world[1].Services.Auth;
        string[] users = name == "root" ? ["root"] : ["root", name];
        List<Func<Task>> steps = [async () => await auth.RoleAddAsync(new AuthRoleAddRequest { Name = "root" }, s_nobody)];
        foreach (string user in users)
        {
            var options = new Protocol.Authpb.UserAddOptions { NoPassword = user != name };
            steps.Add(async () => await auth.UserAddAsync(new AuthUserAddRequest { Name = user, Password = user == name ? "secret" : "", Options = options }, s_nobody));
            steps.Add(async () => await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = user, Role = "root" }, s_nobody));
        }
        foreach (Func<Task> step in steps.Take(done))
            await step();
        await RestartAsync(world, name);
        AuthView view = world[1].Machine.Auth.View;
        Assert.Equal((true, (ulong)steps.Count + 1), (view.Enabled, view.Revision));
        Assert.Equal(users.Order(StringComparer.Ordinal), view.Users.Select(static user => user.Name));
        Assert.All(view.Users, static user => Assert.True(user.IsRoot));
        Assert.False(world[1].AwaitsRoot);
        await AuthClusterTests.TokenAsync(world[1], name, "secret");
    }

    [Theory]
    [InlineData("data")]
    [InlineData("another user")]
    [InlineData("another role")]
    [InlineData("another password")]
    [InlineData("no role")]
    [InlineData("disabled")]
    public async Task A_cluster_that_somebody_has_used_is_left_alone(string what)
    {
        await using ClusterWorld world = await StartedWithoutAsync();
        AuthService auth = world[1].Services.Auth;
        if (what is "another password" or "no role")
            await auth.RoleAddAsync(new AuthRoleAddRequest { Name = "root" }, s_nobody);
        switch (what)
        {
            case "data":
                await world[1].Services.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("a") }, s_nobody);
                break;
            case "another user":
                await auth.UserAddAsync(new AuthUserAddRequest { Name = "bob", Password = "secret" }, s_nobody);
                break;
            case "another role":
                await auth.RoleAddAsync(new AuthRoleAddRequest { Name = "r" }, s_nobody);
                break;
            case "another password":
                await auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = "other" }, s_nobody);
                break;
            case "no role":
                // Make as many auth changes as the bootstrap does, but different ones.
                await auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = "other" }, s_nobody);
                await auth.UserChangePasswordAsync(new AuthUserChangePasswordRequest { Name = "root", Password = "secret" }, s_nobody);
                break;
            default:
                await RestartAsync(world, "root");
                await world[1].Services.Auth.AuthDisableAsync(new AuthDisableRequest(), new CallContext { Token = await AuthClusterTests.TokenAsync(world[1], "root", "secret") });
                break;
        }
        ulong revision = world[1].Machine.Auth.View.Revision;
        await RestartAsync(world, "root");
        Assert.Equal((false, revision), (world[1].Machine.Auth.View.Enabled, world[1].Machine.Auth.View.Revision));

        // The option overrides existing keys, but never an administrator's users and roles.
        await RestartAsync(world, "root", appliesToExistingKeys: true);
        Assert.Equal(what == "data", world[1].Machine.Auth.View.Enabled);
    }

    [Fact]
    public async Task Founders_that_start_together_do_it_once()
    {
        await using var world = new ClusterWorld(3) { Adjust = static options => options with { BcryptCost = 4, Root = new RootAccount("root", "secret") } };
        await world.StartAllAsync();
        Assert.All(world.Running, static member => Assert.Equal((true, 4ul), (member.Machine.Auth.View.Enabled, member.Machine.Auth.View.Revision)));
        await world.AgreeAsync();
        Assert.Single(world.Running.Select(static member => Convert.ToHexString(AuthCodec.Write(member.Machine.Auth.View).ToByteArray())).Distinct());
    }

    private static async Task<ClusterWorld> StartedWithoutAsync()
    {
        var world = new ClusterWorld(1) { Adjust = static options => options with { BcryptCost = 4 } };
        await world.StartAllAsync();
        return world;
    }

    private static async Task RestartAsync(ClusterWorld world, string name, bool appliesToExistingKeys = false)
    {
        await world.StopAsync(1);
        var root = new RootAccount(name, "secret") { AppliesToExistingKeys = appliesToExistingKeys };
        world.Adjust = options => options with { BcryptCost = 4, Root = root };
        await world.StartAsync(1);
    }
}
