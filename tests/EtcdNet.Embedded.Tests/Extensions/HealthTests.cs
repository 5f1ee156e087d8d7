using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;

namespace EtcdNet.Embedded.Tests.Extensions;

public sealed class HealthTests : HostTests
{
    [Fact]
    public async Task The_health_check_follows_the_member()
    {
        IHost host = await StartHostAsync(static builder => builder.Services.AddEtcdClient(), failsFast: true);
        await KillAsync();
        Assert.Equal(HealthStatus.Unhealthy, await CheckAsync(host));
        await RestartAsync();
        await UntilAsync(async () => await CheckAsync(host) == HealthStatus.Healthy);
    }

    [Theory]
    [InlineData("right", HealthStatus.Healthy)]
    [InlineData("wrong", HealthStatus.Unhealthy)]
    public async Task The_health_check_needs_a_login_but_no_permission(string password, HealthStatus expected)
    {
        await using EtcdMember member = await EtcdMember.StartAsync(new() { RootPassword = "secret" });
        using EtcdClient root = member.CreateClient();
        await new Auth.AuthClient(root.Calls).UserAddAsync(new() { Name = "app", Password = "right" });
        IHost host = await StartHostAsync(builder => builder.Services.AddEtcdClient(
            options => (options.Endpoints, options.User, options.Password) = ([member.ClientUrl], "app", password)));
        Assert.Equal(expected, await CheckAsync(host));
    }

    private static async Task<HealthStatus> CheckAsync(IHost host) =>
        (await host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries["etcd"].Status;
}
