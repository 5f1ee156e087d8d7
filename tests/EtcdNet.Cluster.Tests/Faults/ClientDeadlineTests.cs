using System.Diagnostics;
using System.Net;
using System.Text;
using System.Text.RegularExpressions;
using EtcdNet.Protocol;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using EtcdNet.Testing.Requests;
using Google.Protobuf;

namespace EtcdNet.Cluster.Tests.Faults;

/// <summary>
/// Checks that a member without a quorum fails each call at the client's deadline, not at its own 7 s request timeout.
/// </summary>
[DependsOnTime]
public sealed partial class ClientDeadlineTests
{
    private static readonly TimeSpan s_deadline = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_responseTimeMax = TimeSpan.FromSeconds(6);

    [Fact]
    public async Task Every_unary_call_ends_with_its_deadline()
    {
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new() { Size = 2 });
        ServerProcess server = cluster.Members[0].Server;
        string[] methods = await UnaryMethodsAsync(server);
        Assert.Contains("/etcdserverpb.KV/Put", methods);
        await cluster.Members[1].Server.KillAsync();

        using var client = new GrpcTestClient(server.ClientUrl);
        var wrong = await Task.WhenAll(methods.Select(method => CallAsync(client, method)));
        var wrongJson = await Task.WhenAll(
            PostAsync(server, "kv/put", "/etcdserverpb.KV/Put"), PostAsync(server, "kv/range", "/etcdserverpb.KV/Range"),
            PostAsync(server, "lease/grant", "/etcdserverpb.Lease/LeaseGrant"), PostAsync(server, "lock/lock", "/v3lockpb.Lock/Lock"));
        string all = string.Join('\n', wrong.Concat(wrongJson).Where(static one => one.Length > 0));
        Assert.True(all.Length == 0, all);
    }

    /// <summary>Returns the unary methods that the server lists in its metrics.</summary>
    private static async Task<string[]> UnaryMethodsAsync(ServerProcess server)
    {
        using var http = new HttpClient { BaseAddress = server.ClientUrl };
        string metrics = await http.GetStringAsync("/metrics");
        return [.. Started().Matches(metrics).Select(static row => $"/{row.Groups[2].Value}/{row.Groups[1].Value}")];
    }

    /// <summary>
    /// Calls a method and describes what is wrong with the response. Returns an empty string if it is correct.
    /// </summary>
    private static async Task<string> CallAsync(GrpcTestClient client, string method)
    {
        if (!SampleRequests.All.TryGetValue(method, out var sample))
            return $"{method}: add a request to {nameof(SampleRequests)}";
        var headers = new Dictionary<string, string> { ["grpc-timeout"] = $"{s_deadline.TotalMilliseconds}m" };
        long began = Stopwatch.GetTimestamp();
        (GrpcStatus Status, string Message) answer;
        try
        {
            var reply = await client.CallBytesAsync(method, GrpcFrames.Encode(sample.Request), headers);
            answer = (reply.Status, reply.Message);
        }
        catch (Exception reset) when (!ServerTarget.UnderTest.IsEtcdNet && CallFailure.IsBroken(reset))
        {
            // etcd usually resets the stream, by which time a client with a deadline has already timed out.
            answer = (GrpcStatus.DeadlineExceeded, "context deadline exceeded");
        }

        TimeSpan took = Stopwatch.GetElapsedTime(began);
        // etcd serves some calls from local state and fails others with a no-leader error.
        bool isRight = !sample.NeedsQuorum || !ServerTarget.UnderTest.IsEtcdNet
            || (answer == (GrpcStatus.DeadlineExceeded, "context deadline exceeded") && took >= s_deadline);
        return isRight && took < s_responseTimeMax ? "" : $"{method}: {answer} after {took}";
    }

    private static async Task<string> PostAsync(ServerProcess server, string path, string method)
    {
        using var http = new HttpClient { BaseAddress = server.ClientUrl };
        using var request = new HttpRequestMessage(HttpMethod.Post, $"/v3/{path}");
        request.Headers.TryAddWithoutValidation("Grpc-Timeout", $"{s_deadline.TotalMilliseconds}m");
        request.Content = new StringContent(JsonFormatter.Default.Format(SampleRequests.All[method].Request), Encoding.UTF8, "application/json");
        long began = Stopwatch.GetTimestamp();
        using HttpResponseMessage answer = await http.SendAsync(request);
        string body = await answer.Content.ReadAsStringAsync();
        TimeSpan took = Stopwatch.GetElapsedTime(began);
        bool isRight = answer.StatusCode == HttpStatusCode.GatewayTimeout && body.Contains("context deadline exceeded", StringComparison.Ordinal) && took < s_responseTimeMax;
        return isRight ? "" : $"{path}: {answer.StatusCode} {body} after {took}";
    }

    [GeneratedRegex("""^grpc_server_started_total\{grpc_method="(\w+)",grpc_service="([\w.]+)",grpc_type="unary"\}""", RegexOptions.Multiline)]
    private static partial Regex Started();
}
