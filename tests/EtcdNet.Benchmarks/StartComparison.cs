using System.Diagnostics;
using EtcdNet.Benchmarks.Rows;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks;

/// <summary>Measures the time until a new member accepts its first put, and its idle memory use.</summary>
internal static class StartComparison
{
    // etcd waits for a random part of its election timeout.
    private const int Rounds = 9;
    private static readonly TimeSpan _idle = TimeSpan.FromSeconds(2);

    /// <summary>Starts the two servers alternately and prints the medians.</summary>
    public static async Task RunAsync()
    {
        (ServerTarget etcd, ServerTarget etcdNet) = (ServerTarget.Baseline, ServerTarget.EtcdNet);
        var (lefts, rights) = (new List<Start>(), new List<Start>());
        for (int round = 0; round < Rounds; round++)
        {
            Console.Error.Write('.');
            lefts.Add(await MeasureAsync(etcd));
            rights.Add(await MeasureAsync(etcdNet));
        }

        Console.Error.WriteLine();
        Console.WriteLine($"| | {etcd.Name} | EtcdNet | ratio |\n|---|---|---|---|");
        Print("from the start to the first put, ms", static start => start.Milliseconds);
        Print("resident at that time, MiB", static start => start.FirstMebibytes);
        Print($"resident after {_idle.TotalSeconds} s of idling, MiB", static start => start.IdleMebibytes);
        Print("of which anonymous, MiB", static start => start.PrivateMebibytes);
        Print("executable, MB", static start => start.FileMegabytes);

        void Print(string title, Func<Start, double> figure)
        {
            (double left, double right) = (lefts.Select(figure).Order().ElementAt(Rounds / 2), rights.Select(figure).Order().ElementAt(Rounds / 2));
            Console.WriteLine($"| {title} | {ReportTable.Format(left)} | {ReportTable.Format(right)} | {ReportTable.Format(right / left)} |");
        }
    }

    private static async Task<Start> MeasureAsync(ServerTarget target)
    {
        await using var server = ServerProcess.Create(target, ServerPlace.OnLoopback("default"));
        using var client = new EtcdClient(server.ClientUrl);
        long started = Stopwatch.GetTimestamp();
        await server.StartAsync();
        _ = (await client.PutAsync("greeting", "hello")).Answer;
        (TimeSpan took, double first) = (Stopwatch.GetElapsedTime(started), ProcessMeter.ResidentMebibytes(server.Id));
        await SimulatedDelay.PassAsync(_idle);
        return new Start(
            took.TotalMilliseconds, first, ProcessMeter.ResidentMebibytes(server.Id),
            ProcessMeter.PrivateMebibytes(server.Id), new FileInfo(target.Binary).Length / 1e6);
    }

    private sealed record Start(
        double Milliseconds, double FirstMebibytes, double IdleMebibytes, double PrivateMebibytes,
        double FileMegabytes);
}
