using EtcdNet.Cluster.Tests.Faults;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Diagnostics;

/// <summary>The doctor with slow links, slow disks and wrong clocks.</summary>
[DependsOnTime]
public sealed class DoctorTimingTests
{
    [Fact]
    public async Task A_shifted_clock_and_a_slow_link_are_attributed_to_their_members()
    {
        using WallClocks clocks = await WallClocks.CreateAsync(1);
        await using var group = await ProcessCluster.CreateAsync(new() { Target = ServerTarget.EtcdNet });
        IReadOnlyList<ServerPlace> places = group.Places;
        await using var proxy = new DelayingProxy(new Uri(places[2].PeerUrl).Port, TimeSpan.FromMilliseconds(80));
        string cluster = places[0].InitialCluster.Replace(places[2].PeerUrl, proxy.Url, StringComparison.Ordinal);
        await StartAsync(index => index == 1 ? clocks.EnvironmentOf(0) : places[index].Environment);
        var doctor = DoctorClient.Of(group[0]);

        await doctor.UntilAsync("clock-offset", "ok");
        clocks.Set(0, TimeSpan.FromSeconds(10));
        await doctor.UntilAsync("clock-offset", "warning", "The clock of m1 is");
        clocks.Set(0, TimeSpan.FromSeconds(-10));
        await doctor.UntilAsync("clock-offset", "warning", "ahead of the clock of m1");
        await doctor.CureAsync("clock-offset", fix =>
        {
            clocks.Set(0, TimeSpan.Zero);
            return fix.RunAsync();
        });

        // Only the two links to m2 pass through the proxy. The other four are the control.
        await doctor.UntilAsync(static overview => overview.Of("peer-latency") is { Severity: "warning" } finding
            && finding.Measured.Split(" to m") is [_, ['2', ..], ['2', ..]]);
        await doctor.CureAsync("slow-link", async fix =>
        {
            await fix.RunAsync();
            Assert.Equal(2, fix.Exported.Count);
            proxy.Delay = TimeSpan.Zero;
            await StartAsync(_ => fix.Exported);
        });
        await doctor.UntilAsync("peer-latency", "ok");

        Task StartAsync(Func<int, IReadOnlyDictionary<string, string>> environment) =>
            Task.WhenAll(Enumerable.Range(0, 3).Select(index =>
            {
                group.Members[index].Place =
                    places[index] with { InitialCluster = cluster, Environment = environment(index) };
                return group.Members[index].StartAsync(index == 2 ? ["--initial-advertise-peer-urls", proxy.Url] : []);
            }));
    }

    [Theory]
    [MemberData(nameof(DoctorClient.Products), MemberType = typeof(DoctorClient))]
    public async Task A_disk_that_becomes_slow_is_reported(string product)
    {
        using var directory = new TempDirectory();
        string latency = directory.At("latency");
        await using var server = ServerProcess.Create(DoctorClient.Target(product),
            ServerPlace.OnLoopback("m0") with { Launcher = await SlowDiskAsync(latency) });
        await server.StartAsync();
        var doctor = DoctorClient.Of(server);

        // On a busy machine, the scheduler can delay a few fsyncs. A restart resets the histogram.
        Task UntilFastAsync() => Deadline.UntilAsync(
            async () =>
            {
                await PutAsync(30);
                if ((await doctor.ExamineAsync()).Of("fsync-latency").Severity == "ok")
                    return true;
                await server.KillAsync();
                await server.StartAsync();
                return false;
            },
            DoctorClient.Limit);
        await UntilFastAsync();
        await File.WriteAllTextAsync(latency, "50");
        await Deadline.UntilAsync(
            async () =>
            {
                await PutAsync(5);
                return (await doctor.ExamineAsync()).Of("fsync-latency").Severity == "warning";
            },
            DoctorClient.Limit);
        await doctor.CureAsync("slow-fsync", async fix =>
        {
            await fix.RunAsync();
            await File.WriteAllTextAsync(latency, "0");
            await UntilFastAsync();
        });

        async Task PutAsync(int count)
        {
            using var client = new EtcdClient(server.ClientUrl);
            for (int index = 0; index < count; index++)
                _ = (await client.PutAsync("key", "value")).Answer;
        }
    }

    /// <summary>Builds a launcher whose fsyncs take the number of milliseconds in a file.</summary>
    internal static async Task<string[]> SlowDiskAsync(string latencyFile)
    {
        string source = Path.Combine(AppContext.BaseDirectory, "Diagnostics", "slowdisk.c");
        Require.Compiler();
        CommandResult built = await Command.RunAsync("gcc", ["-Wall", "-Werror", "-o", latencyFile + ".run", source]);
        Assert.True(built.ExitCode == 0, built.Error);
        return [latencyFile + ".run", latencyFile];
    }
}
