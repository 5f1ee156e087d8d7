namespace EtcdNet.Host.Tests.Configuration;

/// <summary>Tests that the web console follows the JSON gateway unless it is set explicitly.</summary>
public sealed class ConsoleDefaultTests
{
    [Theory]
    [InlineData(null, null, true)]
    [InlineData("true", null, true)]
    [InlineData("false", null, false)]
    [InlineData("false", "true", true)]
    [InlineData("true", "false", false)]
    public void The_default_follows_the_gateway_in_every_source(string? gateway, string? console, bool isEnabled)
    {
        var flags = new List<string>();
        var variables = new Dictionary<string, string>();
        string file = "name: default\n";
        if (gateway is not null)
        {
            flags.Add($"--enable-grpc-gateway={gateway}");
            variables["ETCD_ENABLE_GRPC_GATEWAY"] = gateway;
            file += $"enable-grpc-gateway: {gateway}\n";
        }
        if (console is not null)
        {
            flags.Add($"--etcdnet-console={console}");
            variables["ETCD_ETCDNET_CONSOLE"] = console;
            file += $"etcdnet-console: {console}\n";
        }

        Assert.Equal(isEnabled, Starter.Run([.. flags]).Options.EnableConsole);
        Assert.Equal(isEnabled, Starter.RunWith(variables).Options.EnableConsole);
        Assert.Equal(isEnabled, Starter.RunFile(file).Options.EnableConsole);
    }
}
