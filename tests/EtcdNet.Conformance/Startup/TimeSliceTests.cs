using System.Globalization;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Startup;

/// <summary>
/// Tests that server threads get short time slices, so that they preempt busy processes without a higher priority.
/// </summary>
public sealed class TimeSliceTests
{
    private const string Slice = "se.slice";
    private const string Priority = "prio";
    private const string Shortest = "100000";

    [Fact]
    public async Task All_threads_want_short_time_slices_and_keep_their_nice_value()
    {
        ServerTarget.RequireEtcdNet();
        Assert.SkipWhen(
            Environment.OSVersion.Version < new Version(6, 12) || Values("/proc/self/sched", Slice).Length == 0,
            "needs Linux 6.12 with time slices in /proc");
        int own = int.Parse(Assert.Single(Values("/proc/self/sched", Priority)), CultureInfo.InvariantCulture);
        ServerPlace place = ServerPlace.OnLoopback("default") with { Launcher = ["nice", "-n", "3"] };
        await using ServerProcess server = ServerProcess.Create(ServerTarget.UnderTest, place);
        await server.StartAsync();
        string[] consensus = [.. ThreadSwitches.Of(server.Id)
            .Where(static thread => thread.Value.Name is "raft-loop" or "log-writer" or "applier")
            .Select(thread => $"/proc/{server.Id}/task/{thread.Key}/sched")];
        Assert.Equal(3, consensus.Length);
        Assert.All(consensus, static thread => Assert.Equal([Shortest], Values(thread, Slice)));
        Assert.All(consensus, thread => Assert.Equal([$"{own + 3}"], Values(thread, Priority)));
    }

    private static string[] Values(string file, string name) => !File.Exists(file) ? [] :
        [.. File.ReadLines(file).Select(static line => line.Split(':')).Where(parts => parts.Length == 2 && parts[0].Trim() == name).Select(static parts => parts[1].Trim())];
}
