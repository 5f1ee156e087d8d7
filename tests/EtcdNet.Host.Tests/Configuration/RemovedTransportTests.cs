namespace EtcdNet.Host.Tests.Configuration;

/// <summary>The settings that selected an HTTP/2 server in 0.4.0 are unknown, as Upgrading says.</summary>
public sealed class RemovedTransportTests
{
    [Theory]
    [InlineData("--etcdnet-transport=epoll")]
    [InlineData("--etcdnet-transport=kestrel")]
    public void The_argument_is_an_error(string argument)
    {
        Starter run = Starter.Run(argument);
        Assert.Null(run.Result.Options);
        Assert.Contains("flag provided but not defined: -etcdnet-transport", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("ETCD_ETCDNET_TRANSPORT")]
    [InlineData("ETCDNET_DEFAULT_TRANSPORT")]
    public void A_variable_is_a_warning(string variable)
    {
        Starter run = Starter.RunWith(new() { [variable] = "epoll" });
        Assert.NotNull(run.Result.Options);
        Assert.Matches($"unrecognized environment variable.*{variable}", run.Error);
    }

    [Fact]
    public void The_key_in_a_file_is_a_warning()
    {
        Starter run = Starter.RunFile("etcdnet-transport: epoll\n");
        Assert.NotNull(run.Result.Options);
        Assert.Matches("unrecognized key.*etcdnet-transport", run.Error);
    }
}
