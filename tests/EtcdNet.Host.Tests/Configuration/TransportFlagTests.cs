using EtcdNet.AspNetCore;

namespace EtcdNet.Host.Tests.Configuration;

/// <summary>The choice of a transport.</summary>
public sealed class TransportFlagTests
{
    [Theory]
    [InlineData("kestrel")]
    [InlineData("kestrel", "--etcdnet-transport=")]
    [InlineData("epoll", "--etcdnet-transport=epoll")]
    [InlineData("epoll", "--etcdnet-transport", "Epoll")]
    public void The_flag_selects_a_transport(string expected, params string[] flags) =>
        Assert.Equal(expected, Starter.Run(flags).Options.Transport.Name);

    [Fact]
    public void The_variable_and_the_configuration_file_select_one_too()
    {
        Assert.Equal(
            "epoll", Starter.RunWith(new() { ["ETCD_ETCDNET_TRANSPORT"] = "epoll" }).Options.Transport.Name);
        Assert.Equal("epoll", Starter.RunFile("etcdnet-transport: epoll\n").Options.Transport.Name);
    }

    [Theory]
    [InlineData("kestrel", 1024, "http")]
    [InlineData("epoll", 1023, "http")]
    [InlineData("epoll", 96, "http", "--etcdnet-transport=")]
    [InlineData("kestrel", 96, "https")]
    [InlineData("kestrel", 96, "http", "--etcdnet-transport=kestrel")]
    [InlineData("epoll", 4096, "https", "--etcdnet-transport=epoll")]
    public void Only_a_small_member_without_TLS_defaults_to_epoll(
        string expected, long heapMebibytes, string scheme, params string[] flags)
    {
        string url = $"{scheme}://127.0.0.1:2379";
        Starter run =
            Starter.Run([$"--listen-client-urls={url}", $"--advertise-client-urls={url}", "--auto-tls", .. flags]);
        Assert.Equal(expected, ProcessTransport.Select(run.Options, heapMebibytes << 20).Name);
    }

    [Theory]
    [InlineData("kestrel", null)]
    [InlineData("epoll", null, "--etcdnet-transport=epoll")]
    [InlineData("epoll", "epoll")]
    [InlineData("epoll", "")]
    public void The_default_of_a_container_applies_to_a_small_member_and_can_be_overridden(
        string expected, string? variable, params string[] flags)
    {
        var environment = new Dictionary<string, string> { ["ETCDNET_DEFAULT_TRANSPORT"] = "kestrel" };
        if (variable is not null)
            environment["ETCD_ETCDNET_TRANSPORT"] = variable;
        Assert.Equal(expected, ProcessTransport.Select(Starter.RunWith(environment, flags).Options, 768 << 20).Name);
    }

    [Fact]
    public void An_unknown_transport_is_rejected_with_the_valid_names()
    {
        Starter run = Starter.Run("--etcdnet-transport=uring");
        Assert.Null(run.Result.Options);
        Assert.Matches("etcdnet-transport.*epoll.*kestrel", run.Error);
    }
}
