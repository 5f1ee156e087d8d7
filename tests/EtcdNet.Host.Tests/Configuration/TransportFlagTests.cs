namespace EtcdNet.Host.Tests.Configuration;

/// <summary>The choice of a transport.</summary>
public sealed class TransportFlagTests
{
    [Theory]
    [InlineData("epoll")]
    [InlineData("epoll", "--etcdnet-transport=")]
    [InlineData("kestrel", "--etcdnet-transport=kestrel")]
    [InlineData("kestrel", "--etcdnet-transport", "Kestrel")]
    public void The_flag_selects_a_transport(string expected, params string[] flags) =>
        Assert.Equal(expected, Starter.Run(flags).Options.Transport.Name);

    [Fact]
    public void The_variable_and_the_configuration_file_select_one_too()
    {
        Assert.Equal(
            "kestrel", Starter.RunWith(new() { ["ETCD_ETCDNET_TRANSPORT"] = "kestrel" }).Options.Transport.Name);
        Assert.Equal("kestrel", Starter.RunFile("etcdnet-transport: kestrel\n").Options.Transport.Name);
    }

    [Fact]
    public void An_unknown_transport_is_rejected_with_the_valid_names()
    {
        Starter run = Starter.Run("--etcdnet-transport=uring");
        Assert.Null(run.Result.Options);
        Assert.Matches("etcdnet-transport.*epoll.*kestrel", run.Error);
    }
}
