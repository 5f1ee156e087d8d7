using System.Net;
using System.Text.Json;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Health;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Matrix;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Cluster.Tests.Faults;

/// <summary>Compares what members and the doctor report with what a client of each member experiences.</summary>
internal sealed class HealthProbe(ProcessCluster cluster) : IDisposable
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(90);
    private static readonly TimeSpan s_answerLimit = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan s_failureLimit = TimeSpan.FromSeconds(3);
    private readonly HttpClient _http =
        new(new SocketsHttpHandler { SslOptions = cluster.Security.Root, UseProxy = false });

    /// <summary>
    /// Waits until each member meets its expectation and its health checks agree with its client, and until the doctor
    /// reports an error about each member that fails. Without a fault, the doctor must report no error.
    /// </summary>
    public async Task AgreeAsync(Func<int, Verdict> expected, bool hasFault)
    {
        string seen = "";
        try
        {
            await Deadline.UntilAsync(AgreesAsync, s_limit);
        }
        catch (TimeoutException error)
        {
            throw new TimeoutException($"no agreement {(hasFault ? "during" : "after")} the fault: {seen}", error);
        }

        async Task<bool> AgreesAsync()
        {
            Sample[] samples = await Task.WhenAll(cluster
                .Select((member, number) => (Member: member, Expected: expected(number)))
                .Where(static entry => entry.Expected != Verdict.Unstable)
                .Select(entry => SampleAsync(entry.Member, entry.Expected)));
            seen = string.Join("; ", samples.AsEnumerable());
            if (!samples.All(static sample => sample.Agrees))
                return false;
            string[] failing = [.. samples.Where(static sample => !sample.Works).Select(static sample => sample.Name)];
            // A fault that clients do not notice can still be worth an error, such as a broken link.
            if (hasFault && failing.Length == 0)
                return true;
            (int exitCode, string[] errors) = await DoctorAsync();
            seen += $"; the doctor exits with {exitCode}: {string.Join('\n', errors)}";
            return exitCode == (hasFault ? 1 : 0) && failing.All(name => errors.Any(error => error.Contains(name)));
        }
    }

    /// <summary>Requires that /livez of the given members succeeds until a task completes.</summary>
    public async Task StaysLiveAsync(IEnumerable<ServerProcess> members, Task until)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(250));
        while (!until.IsCompleted && await timer.WaitForNextTickAsync())
        {
            foreach (ServerProcess member in members)
                Assert.True(await GetAsync(member, "livez", s_answerLimit) == true, $"/livez failed on {member.Name}");
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _http.Dispose();

    private static async Task<bool?> IsServingAsync(GrpcTestClient client, TimeSpan limit)
    {
        using var deadline = new CancellationTokenSource(limit);
        try
        {
            var reply = await client.CallAsync<HealthCheckResponse>(
                "/grpc.health.v1.Health/Check", new HealthCheckRequest(), deadline.Token);
            return reply.Value is { } answer ? answer.Status == HealthCheckResponse.Types.ServingStatus.Serving : null;
        }
        catch (Exception error) when (CallFailure.IsBroken(error))
        {
            return null;
        }
    }

    private async Task<Sample> SampleAsync(ServerProcess member, Verdict expected)
    {
        using var client = new GrpcTestClient(member.ClientUrl, cluster.Security.Root);
        var key = ByteString.CopyFromUtf8("probe");
        TimeSpan callLimit = expected == Verdict.Works ? s_answerLimit : s_failureLimit;
        TimeSpan checkLimit = expected == Verdict.Silent ? s_failureLimit : s_answerLimit;
        var put = GoClient.AttemptAsync<PutResponse>(client, "KV/Put", new PutRequest { Key = key }, callLimit);
        var read = GoClient.AttemptAsync<RangeResponse>(client, "KV/Range", new RangeRequest { Key = key }, callLimit);
        bool?[] checks = await Task.WhenAll(
            GetAsync(member, "health", checkLimit),
            GetAsync(member, "readyz", checkLimit),
            IsServingAsync(client, checkLimit));
        bool works = (await put).Status == GrpcStatus.OK & (await read).Status == GrpcStatus.OK;
        return new Sample(member.Name, expected, works, checks[0], checks[1], checks[2]);
    }

    /// <summary>Returns whether a check passes, or null if there is no response.</summary>
    private async Task<bool?> GetAsync(ServerProcess member, string path, TimeSpan limit)
    {
        using var deadline = new CancellationTokenSource(limit);
        try
        {
            using HttpResponseMessage response = await _http.GetAsync(new Uri(member.ClientUrl, path), deadline.Token);
            return response.StatusCode == HttpStatusCode.OK;
        }
        catch (Exception error) when (CallFailure.IsBroken(error))
        {
            return null;
        }
    }

    private async Task<(int ExitCode, string[] Errors)> DoctorAsync()
    {
        string endpoints = string.Join(',', cluster.Select(static member => member.ClientUrl.OriginalString));
        CommandResult result = await Command.RunAsync(
            cluster[0].Target.Binary,
            ["doctor", "--endpoints", endpoints, "-w", "json", .. cluster.Security.RootFlags],
            limit: s_limit);
        if (result.Output.Length == 0)
            return (result.ExitCode, [result.Error]);
        using var report = JsonDocument.Parse(result.Output);
        IEnumerable<string> errors = report.RootElement.GetProperty("findings").EnumerateArray()
            .Where(static finding => finding.GetProperty("severity").ValueEquals("error"))
            .Select(static finding => finding.GetRawText());
        return (result.ExitCode, [.. errors]);
    }

    private sealed record Sample(string Name, Verdict Expected, bool Works, bool? Health, bool? Ready, bool? Serving)
    {
        public bool Agrees => (Expected == Verdict.Either || Works == (Expected == Verdict.Works))
            && new[] { Health, Ready, Serving }.All(check => check == (Expected == Verdict.Silent ? null : Works));
    }
}
