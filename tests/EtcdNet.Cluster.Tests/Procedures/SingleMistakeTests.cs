using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text.Json;
using System.Text.RegularExpressions;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;
using Xunit.Sdk;

namespace EtcdNet.Cluster.Tests.Procedures;

/// <summary>
/// Makes each single mistake in the procedures for certificates, moves and restores. Either a command or the doctor
/// names a problem, or the cluster is intact and survives a restart of all members.
/// </summary>
public sealed partial class SingleMistakeTests(ITestOutputHelper output)
{
    // A row mostly waits for elections, so several run at a time, each on its own cluster.
    private const int Sites = 4;

    /// <summary>The checks that name a mistake as soon as they report a problem.</summary>
    private static readonly string[] s_lasting =
        ["restart", "shared-files", "empty-start", "history", "divergence", "hash"];

    /// <summary>These checks also report members that are starting, so they count only if they persist.</summary>
    private static readonly string[] s_availability = ["quorum", "fault-tolerance", "peer-links", "coverage", "join"];

    /// <summary>The checks that depend on the machine. A correct run must pass all others.</summary>
    private static readonly string[] s_unrelated =
        ["cpu", "fsync-latency", "peer-latency", "clock-offset", "leader-changes", "quota"];

    /// <summary>The rows of an ordinary run: one mistake in each procedure, and one correct run.</summary>
    private static readonly string[] s_usual =
    [
        "rotate: copy trust to 3, skipped", "move: member update 3, skipped",
        "restore the latest state: copy the backups to 3, skipped",
        "restore a snapshot: set the data aside on 3, skipped", "renew: copy the files to 3, outdated",
        "revoke: copy the files to 3, skipped", "revoke: no mistake",
    ];

    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(10);

    private static IEnumerable<Row> Rows => Procedure.All.SelectMany(static procedure => procedure.Rows());

    [Fact]
    public Task Every_mistake_is_harmless_or_named()
    {
        string[]? parts = Environment.GetEnvironmentVariable("ETCDNET_MISTAKES")?.Split(';');
        Row[] rows =
            [.. Rows.Where(row => parts?.Any(row.ToString().Contains) ?? (Soak.IsOn || s_usual.Contains($"{row}")))];
        Assert.InRange(rows.Length, parts is null ? s_usual.Length : 1, int.MaxValue);
        return RunAsync(rows, Soak.IsOn ? Sites : 1);
    }

    private async Task RunAsync(Row[] rows, int sites)
    {
        ConcurrentQueue<Row> waiting = new(rows);
        ConcurrentQueue<string> failures = [];
        await Task.WhenAll(Enumerable.Range(0, Math.Min(sites, rows.Length)).Select(async _ =>
        {
            await using var site = new Site();
            await site.CreateAsync();
            await site.SaveAsync();
            while (waiting.TryDequeue(out Row? row))
            {
                var watch = Stopwatch.StartNew();
                try
                {
                    string verdict = await JudgeAsync(site, row);
                    output.WriteLine($"{row} ({watch.Elapsed.TotalSeconds:0.0} s): {verdict}");
                }
                catch (Exception error) when (error is XunitException or TimeoutException)
                {
                    failures.Enqueue($"FAILED {row}: {error.Message}");
                }
            }
        }));
        Assert.True(failures.IsEmpty, $"{failures.Count} of {rows.Length} rows:\n{string.Join('\n', failures)}");
    }

    private static async Task<string> JudgeAsync(Site site, Row row)
    {
        Procedure procedure = row.Procedure;
        await site.ResetAsync();
        foreach (Step step in procedure.Before)
            Assert.True(await site.TakeAsync(step) is { ExitCode: 0 }, $"the preparation failed at '{step}'");
        foreach ((int i, Step step) in row.Steps.Index())
        {
            CommandResult result = await site.TakeAsync(step);
            Match complaint = Complaint().Match($"{result.Output}\n{result.Error}");
            if (result.ExitCode == 0 && !complaint.Success)
                continue;
            Assert.True(i >= row.FirstAffected, $"'{step}' complains without a mistake: {result}");
            return $"named by '{step}': {(complaint.Success ? complaint.Value : result.Error.Trim())}";
        }
        if (await AskDoctorAsync(site, row) is { } finding)
        {
            Assert.True(row.FirstAffected is not null, $"the doctor reports {finding}\n{site.Logs}");
            return $"named by the doctor: {finding}";
        }
        await AssertIntactAsync(site, procedure);
        await site.StartAsync(procedure.Hosts);
        await AssertIntactAsync(site, procedure);
        return "intact";
    }

    /// <summary>Returns a finding that concerns the row, or null.</summary>
    private static async Task<string?> AskDoctorAsync(Site site, Row row)
    {
        int[] hosts = row.Procedure.Hosts;
        bool isCorrect = row.FirstAffected is null;
        var watch = Stopwatch.StartNew();
        bool IsFinal() => !hosts.All(site.IsRunning) || watch.Elapsed > (isCorrect ? Site.Limit : s_patience);
        await Deadline.UntilAsync(() => Task.FromResult(hosts.All(site.IsReady) || IsFinal()), 2 * Site.Limit);
        using var pace = new PeriodicTimer(TimeSpan.FromSeconds(2));
        while (true)
        {
            bool isFinal = IsFinal();
            CommandResult result = await site.TryAsync("ETCDCTL_COMMAND_TIMEOUT=5s etcdnet doctor -w json");
            Assert.True(result.Output.Length > 0, $"the doctor failed: {result}");
            using var report = JsonDocument.Parse(result.Output);
            var problems = report.RootElement.GetProperty("findings").EnumerateArray()
                .Where(static finding => finding.GetProperty("severity").GetString() is "warning" or "error")
                .Select(static finding => (Check: $"{finding.GetProperty("check")}", Found: finding))
                .Where(problem => isCorrect
                    ? !s_unrelated.Contains(problem.Check)
                    : s_lasting.Contains(problem.Check) || s_availability.Contains(problem.Check))
                .OrderBy(static problem => !s_lasting.Contains(problem.Check)).ToList();
            if (problems is not [var (check, found), ..])
                return null;
            if (isFinal || s_lasting.Contains(check))
                return $"{check}: {found.GetProperty("measured")}";
            await pace.WaitForNextTickAsync();
        }
    }

    private static async Task AssertIntactAsync(Site site, Procedure procedure)
    {
        Assert.True(await site.TryAsync(procedure.Check) is { ExitCode: 0 }, $"this fails: {procedure.Check}");
        var all = new RangeRequest { Key = ByteString.CopyFromUtf8("/"), RangeEnd = ByteString.CopyFromUtf8("0") };
        foreach (int host in procedure.Hosts)
        {
            GrpcReply<RangeResponse>? keys = null;
            await Deadline.UntilAsync(
                async () => (keys = await ReadAsync("client")) is { Status: GrpcStatus.OK }, Site.Limit,
                () => $"a read from host {host}: {keys}\n{site.Logs}");
            string found = string.Join(' ', keys!.Value!.Kvs.Select(
                static pair => $"{pair.Key.ToStringUtf8()}={pair.Value.ToStringUtf8()}"));
            Assert.True(found == procedure.Keys, $"host {host} has the keys '{found}'");
            using EtcdClient root = site.Connect(host, "client");
            var auth = await root.Grpc.CallAsync<AuthStatusResponse>(
                "/etcdserverpb.Auth/AuthStatus", new AuthStatusRequest());
            Assert.True(auth.Value is { Enabled: true }, $"host {host} has no authentication: {auth}");
            foreach (string identity in Directory.GetDirectories(site.At("rejected")))
                Assert.True(await ReadAsync(identity) is null, $"host {host} accepts {Path.GetFileName(identity)}");

            // The result is null if the connection fails.
            async Task<GrpcReply<RangeResponse>?> ReadAsync(string identity)
            {
                using EtcdClient client = site.Connect(host, identity);
                try
                {
                    return await client.RangeAsync(all);
                }
                catch (Exception error) when (error is HttpRequestException or IOException)
                {
                    return null;
                }
            }
        }
    }

    // The warning about the owner appears whenever the tests run as root.
    [GeneratedRegex("""(?m)^(Error:|Warning:(?!.* belongs to root)|\{"level":"warn").*""")]
    private static partial Regex Complaint();
}
