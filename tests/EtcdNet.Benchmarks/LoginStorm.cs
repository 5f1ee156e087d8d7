using System.Diagnostics;
using System.Globalization;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Benchmarks;

/// <summary>
/// Measures put latency during 1,000 logins per second. Periods with and without logins alternate, so that background
/// load affects both equally.
/// </summary>
internal static class LoginStorm
{
    private const int LoginsPerSecond = 1_000;
    private const int Rounds = 4;
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(2);
    private static readonly IReadOnlyDictionary<string, string> _nobody = new Dictionary<string, string>();

    public static async Task RunAsync(string[] arguments)
    {
        TimeSpan length = TimeSpan.FromSeconds(arguments.Length > 0 ? int.Parse(arguments[0], CultureInfo.InvariantCulture) : 10);
        await using ServerProcess server = await ServerProcess.StartAsync(arguments.Contains("etcd") ? ServerTarget.Oracle : ServerTarget.EtcdNet, null);
        using var client = new GrpcTestClient(server.ClientUrl);
        foreach ((string method, IMessage request) in (IEnumerable<(string, IMessage)>)
        [
            ("UserAdd", new AuthUserAddRequest { Name = "root", Password = "root" }), ("RoleAdd", new AuthRoleAddRequest { Name = "root" }),
            ("UserGrantRole", new AuthUserGrantRoleRequest { User = "root", Role = "root" }), ("AuthEnable", new AuthEnableRequest()),
        ])
            await client.CallBytesAsync($"/etcdserverpb.Auth/{method}", GrpcFrames.Encode(request));
        AuthenticateResponse login = (await client.CallAsync<AuthenticateResponse>("/etcdserverpb.Auth/Authenticate", new AuthenticateRequest { Name = "root", Password = "root" })).Answer;

        await PutAsync(server, login.Token, length / Rounds); // warm-up
        var (quiet, stormy) = (new List<double>(), new List<double>());
        var (right, refused, late) = (0, 0, 0);
        for (int round = 0; round < Rounds; round++)
        {
            quiet.AddRange(await PutAsync(server, login.Token, length / Rounds));
            using var over = new CancellationTokenSource();
            Task<(int Right, int Refused, int Late)> storm = LoginAsync(server, over.Token);
            stormy.AddRange(await PutAsync(server, login.Token, length / Rounds));
            await over.CancelAsync();
            (int Right, int Refused, int Late) logins = await storm;
            (right, refused, late) = (right + logins.Right, refused + logins.Refused, late + logins.Late);
        }
        Console.WriteLine(string.Create(CultureInfo.InvariantCulture,
            $"{server.Target.Name}: p99 of puts {P99(quiet):0.00} ms, {P99(stormy):0.00} ms in the storm ({P99(stormy) / P99(quiet):0.00} times); {right} logins answered, {refused} refused, {late} given up by the client"));
    }

    private static double P99(List<double> times)
    {
        times.Sort();
        return times[(int)(times.Count * 0.99)];
    }

    /// <summary>Sends periodic puts from one client and returns their latencies in milliseconds.</summary>
    private static async Task<List<double>> PutAsync(ServerProcess server, string token, TimeSpan length)
    {
        using var client = new GrpcTestClient(server.ClientUrl);
        byte[] put = GrpcFrames.Encode(new PutRequest { Key = ByteString.CopyFromUtf8("key"), Value = ByteString.CopyFromUtf8("value") });
        var headers = new Dictionary<string, string> { ["token"] = token };
        var times = new List<double>();
        using var timer = new PeriodicTimer(_pause);
        long started = Stopwatch.GetTimestamp();
        while (Stopwatch.GetElapsedTime(started) < length)
        {
            long sent = Stopwatch.GetTimestamp();
            GrpcReply<byte[]> reply = await client.CallBytesAsync("/etcdserverpb.KV/Put", put, headers);
            times.Add(Stopwatch.GetElapsedTime(sent).TotalMilliseconds);
            if (reply.Status != GrpcStatus.OK)
                throw new InvalidOperationException(reply.Message);
            await timer.WaitForNextTickAsync();
        }
        return times;
    }

    /// <summary>Sends logins at a fixed rate without waiting for earlier responses.</summary>
    private static async Task<(int Right, int Refused, int Late)> LoginAsync(ServerProcess server, CancellationToken over)
    {
        using var client = new GrpcTestClient(server.ClientUrl);
        byte[] login = GrpcFrames.Encode(new AuthenticateRequest { Name = "root", Password = "root" });
        var calls = new List<Task<GrpcStatus?>>();
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(1));
        long started = Stopwatch.GetTimestamp();
        while (!over.IsCancellationRequested)
        {
            for (int due = (int)(Stopwatch.GetElapsedTime(started).TotalSeconds * LoginsPerSecond); calls.Count < due;)
                calls.Add(TryAsync());
            await timer.WaitForNextTickAsync(CancellationToken.None);
        }
        GrpcStatus?[] replies = await Task.WhenAll(calls);
        int right = replies.Count(static reply => reply == GrpcStatus.OK);
        int late = replies.Count(static reply => reply is null);
        return (right, replies.Length - right - late, late);

        async Task<GrpcStatus?> TryAsync()
        {
            try
            {
                return (await client.CallBytesAsync("/etcdserverpb.Auth/Authenticate", login, _nobody, cancellation: CancellationToken.None)).Status;
            }
            catch (OperationCanceledException)
            {
                return null;
            }
        }
    }
}
