using BenchmarkDotNet.Columns;
using BenchmarkDotNet.Configs;
using BenchmarkDotNet.Jobs;
using BenchmarkDotNet.Loggers;
using BenchmarkDotNet.Running;
using BenchmarkDotNet.Toolchains.InProcess.Emit;

namespace EtcdNet.Benchmarks.Raft;

/// <summary>Runs the Raft core's microbenchmarks and prints entries per second and bytes allocated per entry.</summary>
internal static class RaftBenchmarks
{
    /// <summary>Returns the exit code: 0 when the benchmark ran.</summary>
    public static int Run()
    {
        // Run in-process, because BenchmarkDotNet's generated project does not build with the artifacts output layout.
        var config = ManualConfig.CreateEmpty()
            .AddJob(Job.ShortRun.WithIterationCount(10).WithToolchain(InProcessEmitToolchain.Instance))
            .AddColumnProvider(DefaultColumnProviders.Instance)
            .AddLogger(ConsoleLogger.Default);
        config.ArtifactsPath = Path.Combine(Path.GetTempPath(), "etcdnet-benchmarks");
        var report = BenchmarkRunner.Run<ReplicationBenchmark>(config).Reports.FirstOrDefault();
        if (report?.ResultStatistics is not { } statistics)
            return 1;
        Console.WriteLine($"{1e9 / statistics.Median:N0} entries/s, {report.GcStats.GetBytesAllocatedPerOperation(report.BenchmarkCase)} B allocated an entry (three members together, payload not counted)");
        return 0;
    }
}
