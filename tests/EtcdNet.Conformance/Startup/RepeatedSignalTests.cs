using System.Net.Sockets;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Startup;

/// <summary>Tests signals during a shutdown. Wrappers such as <c>timeout</c> deliver each signal twice.</summary>
public sealed class RepeatedSignalTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task SIGTERM_does_not_abort_a_shutdown(bool beginsWithInterrupt)
    {
        ServerTarget.RequireEtcdNet();
        await using ServerProcess server = await ServerProcess.StartAsync();
        using (await HoldShutdownAsync(server))
        {
            if (beginsWithInterrupt)
                server.SendInterrupt();
            else
                server.SendTerm();
            await Deadline.UntilAsync(
                () => Task.FromResult(server.Log.Contains("received signal", StringComparison.Ordinal)), s_limit);
            server.SendTerm();
        }
        Assert.Equal(0, await server.WaitForExitAsync());
        Assert.Contains("closed etcd server", server.Log, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_user_who_keeps_pressing_Ctrl_C_aborts_it()
    {
        ServerTarget.RequireEtcdNet();
        await using ServerProcess server = await ServerProcess.StartAsync();
        using TcpClient held = await HoldShutdownAsync(server);
        string[] interrupt = ["-INT", $"{server.Id}"];
        await Deadline.UntilAsync(async () => (await Command.RunAsync("kill", interrupt)).ExitCode != 0, s_limit);
        Assert.Equal(130, await server.WaitForExitAsync());
        Assert.DoesNotContain("closed etcd server", server.Log, StringComparison.Ordinal);
    }

    /// <summary>Starts a request without sending its body, for which a shutdown waits several seconds.</summary>
    private static async Task<TcpClient> HoldShutdownAsync(ServerProcess server)
    {
        var client = new TcpClient();
        await client.ConnectAsync(server.ClientUrl.Host, server.ClientUrl.Port);
        await client.GetStream().WriteAsync(
            "POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\nExpect: 100-continue\r\n\r\n"u8.ToArray());
        using var response = new StreamReader(client.GetStream(), leaveOpen: true);
        Assert.Equal("HTTP/1.1 100 Continue", await response.ReadLineAsync().WaitAsync(s_limit));
        return client;
    }
}
