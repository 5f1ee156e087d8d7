using System.Diagnostics;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Benchmarks;

/// <summary>
/// Measures one client's put latency while another sends requests as fast as it can, without and with a policy. Idle
/// and flooded periods alternate, so that background load affects both equally.
/// </summary>
internal static class FloodRun
{
    internal const string PutPath = "/etcdserverpb.KV/Put";
    private const string PolicyText = "default: {requests-per-second: 100}\nclients: {root: unlimited}\n";
    private const int FloodCallers = 256;
    private const int Rounds = 10;
    private static readonly TimeSpan s_period = TimeSpan.FromSeconds(1.5);

    public static async Task RunAsync()
    {
        using var directory = new TempDirectory();
        await File.WriteAllTextAsync(directory.At("policy.yml"), PolicyText);
        foreach (string kind in Flooder.Kinds)
        {
            await MeasureAsync(kind, "without a policy");
            await MeasureAsync(kind, "with a policy", "--etcdnet-policy-file", directory.At("policy.yml"));
        }
    }

    private static async Task MeasureAsync(string kind, string title, params string[] flags)
    {
        await using ServerProcess server =
            await ServerProcess.StartAsync(ServerTarget.EtcdNet, null, ["--enable-v2", .. flags]);
        using var victim = new GrpcTestClient(server.ClientUrl);
        await EnableAuthAsync(victim);
        Dictionary<string, string> asVictim = await LoginAsync(victim, "root");
        using var flooder = new Flooder(server.ClientUrl, kind, await LoginAsync(victim, Flooder.User));
        List<double> idle = [], flooded = [], logins = [];
        long served = 0, rejected = 0;
        // Round 0 is the warm-up.
        for (int round = 0; round <= Rounds; round++)
        {
            if (round > 0)
                idle.AddRange(await PutPeriodicallyAsync(victim, asVictim));
            using var over = new CancellationTokenSource();
            Task<(int Served, int Rejected)[]> flood = Task.WhenAll(
                Enumerable.Range(0, FloodCallers).Select(_ => flooder.RunAsync(over.Token)));
            List<double> times = await PutPeriodicallyAsync(victim, asVictim);
            long began = Stopwatch.GetTimestamp();
            await LoginAsync(victim, "root");
            logins.Add(Stopwatch.GetElapsedTime(began).TotalMilliseconds);
            await over.CancelAsync();
            (int Served, int Rejected)[] counts = await flood;
            if (round == 0)
                continue;
            flooded.AddRange(times);
            served += counts.Sum(static count => count.Served);
            rejected += counts.Sum(static count => count.Rejected);
        }
        Console.WriteLine(
            $"{kind} {title}: the victim's p99 is {P99(idle):0.00} ms idle and {P99(flooded):0.00} ms flooded "
            + $"({P99(flooded) / P99(idle):0.00} times), and its slowest login takes {logins.Max():0} ms; "
            + $"{served} flood requests served, {rejected} rejected");
    }

    private static async Task EnableAuthAsync(GrpcTestClient client)
    {
        await CallAsync("RoleAdd", new AuthRoleAddRequest { Name = "root" });
        foreach (string user in (string[])["root", Flooder.User])
        {
            await CallAsync("UserAdd", new AuthUserAddRequest { Name = user, Password = user });
            await CallAsync("UserGrantRole", new AuthUserGrantRoleRequest { User = user, Role = "root" });
        }
        await CallAsync("AuthEnable", new AuthEnableRequest());

        async Task CallAsync(string method, IMessage request) =>
            _ = (await client.CallBytesAsync($"/etcdserverpb.Auth/{method}", GrpcFrames.Encode(request))).Answer;
    }

    private static async Task<Dictionary<string, string>> LoginAsync(GrpcTestClient client, string user)
    {
        GrpcReply<AuthenticateResponse> login = await client.CallAsync<AuthenticateResponse>(
            "/etcdserverpb.Auth/Authenticate", new AuthenticateRequest { Name = user, Password = user });
        return new Dictionary<string, string> { ["token"] = login.Answer.Token };
    }

    internal static byte[] Put(string key, int size) => GrpcFrames.Encode(
        new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFrom(new byte[size]) });

    private static double P99(List<double> times)
    {
        times.Sort();
        return times[(int)(times.Count * 0.99)];
    }

    /// <summary>Returns the latencies of one period in milliseconds.</summary>
    private static async Task<List<double>> PutPeriodicallyAsync(
        GrpcTestClient client, Dictionary<string, string> headers)
    {
        byte[] put = Put("victim", 64);
        List<double> times = [];
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(2));
        for (long started = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(started) < s_period;)
        {
            long sent = Stopwatch.GetTimestamp();
            _ = (await client.CallBytesAsync(PutPath, put, headers)).Answer;
            times.Add(Stopwatch.GetElapsedTime(sent).TotalMilliseconds);
            await timer.WaitForNextTickAsync();
        }
        return times;
    }
}
