using System.Net.Sockets;
using System.Text;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Configuration;

/// <summary>Tests the states that a server reports to systemd.</summary>
public sealed class ServiceNotificationTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Systemd_is_told_on_a_path_and_on_an_abstract_address(bool isAbstract)
    {
        using var directory = new TempDirectory();
        string name = isAbstract ? $"@etcdnet-{Guid.NewGuid():N}" : directory.At("notify");
        using var systemd = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        systemd.Bind(new UnixDomainSocketEndPoint(isAbstract ? "\0" + name[1..] : name));
        await using ServerProcess server = Create(name);
        await server.StartAsync();
        await ReceiveAsync(systemd, "READY=1");
        Assert.Equal(0, await server.TerminateAsync());
        await ReceiveAsync(systemd, "STOPPING=1");
    }

    [Theory]
    [InlineData("")]
    [InlineData("/nonexistent/socket")]
    public async Task Without_systemd_nothing_happens(string address)
    {
        await using ServerProcess server = Create(address);
        await server.StartAsync();
        Assert.Equal(0, await server.TerminateAsync());
    }

    private static ServerProcess Create(string address) => ServerProcess.Create(
        ServerTarget.EtcdNet, ServerPlace.OnLoopback("default") with
        {
            Environment = new Dictionary<string, string> { ["NOTIFY_SOCKET"] = address },
        });

    private static async Task ReceiveAsync(Socket systemd, string state)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        byte[] buffer = new byte[256];
        string received;
        do
            received = Encoding.UTF8.GetString(buffer, 0, await systemd.ReceiveAsync(buffer, limit.Token));
        while (received != state);
    }
}
