using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Options;
using EtcdNet.Core.Services;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Storage.WriteAhead;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Auth;

/// <summary>Tests how a root password enables authentication.</summary>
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
    [InlineData("data", "root")]
    [InlineData("another user", "root")]
    [InlineData("another role", "root")]
    [InlineData("a deleted role", "root")]
    [InlineData("another password", "root")]
    [InlineData("another password", "admin")]
    [InlineData("another administrator", "root")]
    [InlineData("a changed administrator", "root")]
    [InlineData("a changed administrator", "admin")]
    [InlineData("no password", "root")]
    [InlineData("no role", "root")]
    [InlineData("interrupted", "root")]
    public async Task A_used_cluster_stays_open_only_if_that_is_allowed(string what, string name)
    {
        await using ClusterWorld world = await StartedWithoutAsync();
        await UseAsync(world[1], what);
        ulong revision = world[1].Machine.Auth.View.Revision;
        await RestartAsync(world, name, isOptional: true);
        Assert.Equal((false, revision), (world[1].Machine.Auth.View.Enabled, world[1].Machine.Auth.View.Revision));

        world.Opened = static member => Assert.True(member.AwaitsRoot);
        await RestartAsync(world, name);
        AuthView view = world[1].Machine.Auth.View;
        Assert.True(view.Enabled);
        Assert.Null(view.RoleOf(RootUserBootstrap.Marker));
        Assert.Equal(what == "another user", view.UserOf("bob") is not null);
        await Assert.ThrowsAsync<EtcdException>(() => AuthClusterTests.TokenAsync(world[1], "root", "other"));

        var call = new CallContext { Token = await AuthClusterTests.TokenAsync(world[1], name, "secret") };
        await world[1].Services.Auth.AuthDisableAsync(new AuthDisableRequest(), call);
        Assert.False(world[1].AwaitsRoot);
        world.Opened = static member => Assert.False(member.AwaitsRoot);
        await RestartAsync(world, name);
        AuthView disabled = world[1].Machine.Auth.View;
        Assert.Equal((false, view.Revision + 1), (disabled.Enabled, disabled.Revision));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task After_a_crash_the_log_tells_whether_authentication_was_disabled(bool disables)
    {
        await using ClusterWorld world = await StartedWithoutAsync();
        await UseAsync(world[1], "a changed administrator");
        if (disables)
            await EnableAndDisableAsync(world[1]);
        await world.AbandonAsync(1);
        world.Adjust = static options => options with { BcryptCost = 4, Root = new RootAccount("root", "secret") };
        await world.StartAsync(1);
        Assert.Equal(!disables, world[1].Machine.Auth.View.Enabled);
    }

    [Fact]
    public async Task Authentication_stays_disabled_when_the_log_no_longer_shows_that()
    {
        await using var world = new ClusterWorld(1) { Adjust = Small };
        await world.StartAllAsync();
        await UseAsync(world[1], "a changed administrator");
        await EnableAndDisableAsync(world[1]);
        ulong disabled = world[1].Machine.AppliedIndex;
        await Deadline.UntilAsync(
            async () =>
            {
                await ClusterWorld.PutAsync(world[1], "k", new string('v', 32 << 10));
                return world[1].Parts.Context.Storage.Log.Reader.FirstIndex > disabled;
            },
            TimeSpan.FromSeconds(90));
        await RestartAsync(world, "root");
        Assert.False(world[1].Machine.Auth.View.Enabled);

        static MemberOptions Small(MemberOptions options) => options with
        {
            BcryptCost = 4,
            LogSegmentBytes = WalOptions.SegmentBytesMin,
            CheckpointAfterBytes = 64 << 10,
            CatchUpEntries = 1,
        };
    }

    [Fact]
    public async Task A_start_adds_the_user_that_an_interrupted_race_has_deleted()
    {
        await using ClusterWorld world = await StartedWithoutAsync();
        await UseAsync(world[1], "interrupted");
        await world[1].Services.Auth.AuthEnableAsync(new AuthEnableRequest(), s_nobody);
        await RestartAsync(world, "admin");
        Assert.Null(world[1].Machine.Auth.View.RoleOf(RootUserBootstrap.Marker));
        Assert.True(world[1].Machine.Auth.View.UserOf("admin")?.IsRoot);
    }

    [Fact]
    public async Task A_new_cluster_gets_authentication_although_it_may_stay_open()
    {
        await using ClusterWorld world = await StartedWithoutAsync();
        await RestartAsync(world, "root", isOptional: true);
        Assert.True(world[1].Machine.Auth.View.Enabled);
    }

    [Theory]
    [InlineData("root", "a deleted role", false)]
    [InlineData("root", "another administrator", true)]
    [InlineData("root", "a changed administrator", false)]
    [InlineData("admin", "another password", false)]
    [InlineData("admin", "data", true)]
    public async Task Members_that_race_on_a_used_cluster_enable_it(string name, string what, bool differ)
    {
        await using var world = new ClusterWorld(3) { Adjust = static options => options with { BcryptCost = 4 } };
        await world.StartAllAsync();
        await UseAsync(await world.LeaderAsync(), what);
        for (int number = 1; number <= 3; number++)
            await world.StopAsync(number);
        world.Adjust = options => options with { BcryptCost = 4, Root = new(name, differ ? options.Name : "m1") };
        await Task.WhenAll(Enumerable.Range(1, 3).Select(async number =>
        {
            await world.StartAsync(number);
            Assert.True(world[number].Machine.Auth.View.Enabled);
        }));
        await world.AgreeAsync();
        AuthView view = world[1].Machine.Auth.View;
        Assert.Equal("root", Assert.Single(view.Roles).Name);
        Assert.True(view.UserOf(name)!.IsRoot);
        ReadOnlyMemory<byte> hash = view.UserOf(name)!.PasswordHash;
        Assert.Single(Enumerable.Range(1, 3), number => Bcrypt.Verify($"m{number}", hash.Span));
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

    private static async Task EnableAndDisableAsync(RunningMember member)
    {
        await member.Services.Auth.AuthEnableAsync(new AuthEnableRequest(), s_nobody);
        var call = new CallContext { Token = await AuthClusterTests.TokenAsync(member, "root", "changed") };
        await member.Services.Auth.AuthDisableAsync(new AuthDisableRequest(), call);
    }

    private static async Task UseAsync(RunningMember member, string what)
    {
        AuthService auth = member.Services.Auth;
        if (what == "a changed administrator")
        {
            await UseAsync(member, "another administrator");
            await auth.UserChangePasswordAsync(new() { Name = "root", Password = "changed" }, s_nobody);
        }
        if (what is "another password" or "another administrator" or "no password")
            await auth.RoleAddAsync(new AuthRoleAddRequest { Name = "root" }, s_nobody);
        if (what is "another role" or "a deleted role" or "interrupted")
            await auth.RoleAddAsync(new AuthRoleAddRequest { Name = "r" }, s_nobody);
        if (what is "a deleted role" or "interrupted")
            await auth.RoleDeleteAsync(new AuthRoleDeleteRequest { Role = "r" }, s_nobody);
        AuthUserAddRequest? user = what switch
        {
            "another user" => new() { Name = "bob", Password = "secret" },
            "another password" or "another administrator" => new() { Name = "root", Password = "other" },
            "no password" => new() { Name = "root", Options = new() { NoPassword = true } },
            "no role" or "interrupted" => new() { Name = "root", Password = "secret" },
            _ => null,
        };
        if (user is not null)
            await auth.UserAddAsync(user, s_nobody);
        if (what is "another administrator" or "interrupted")
            await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" }, s_nobody);
        if (what == "interrupted")
            await auth.RoleAddAsync(new AuthRoleAddRequest { Name = RootUserBootstrap.Marker }, s_nobody);
        if (what == "data")
            await ClusterWorld.PutAsync(member, "a", "b");
    }

    private static async Task<ClusterWorld> StartedWithoutAsync()
    {
        var world = new ClusterWorld(1) { Adjust = static options => options with { BcryptCost = 4 } };
        await world.StartAllAsync();
        return world;
    }

    private static async Task RestartAsync(ClusterWorld world, string name, bool isOptional = false)
    {
        await world.StopAsync(1);
        var root = new RootAccount(name, "secret") { IsOptional = isOptional };
        world.Adjust = options => options with { BcryptCost = 4, Root = root };
        await world.StartAsync(1);
    }
}
