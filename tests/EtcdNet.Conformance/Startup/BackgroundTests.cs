using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Startup;

/// <summary>Tests servers started with <c>&amp;</c> or nohup, which inherit ignored signals.</summary>
public sealed class BackgroundTests
{
    [Theory]
    [InlineData("INT")]
    [InlineData("TERM")]
    public async Task A_server_in_the_background_of_a_script_stops_when_it_is_told(string signal)
    {
        ServerPlace place = ServerPlace.OnLoopback("default") with { Launcher = ["sh", "-c", $"trap '' {signal}; exec \"$@\"", "sh"] };
        await using ServerProcess server = ServerProcess.Create(ServerTarget.UnderTest, place);
        await server.StartAsync();
        if (signal == "INT")
            server.SendInterrupt();
        else
            server.SendTerm();
        int code = await server.WaitForExitAsync();
        // A real etcd re-raises the signal, so its exit code may differ.
        Assert.True(code == 0 || !ServerTarget.UnderTest.IsEtcdNet, $"exit code {code}");
    }
}
