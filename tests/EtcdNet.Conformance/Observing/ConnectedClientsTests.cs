using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Observing;

/// <summary>Tests /etcdnetpb.Inspection/Clients against a server process.</summary>
public sealed class ConnectedClientsTests
{
    private const string Auth = "/etcdserverpb.Auth/";
    private const string Password = "secret-password";

    [Fact]
    public async Task Clients_are_listed_with_users_watches_and_slow_requests_until_they_disconnect()
    {
        await using var server = await ServerProcess.StartAsync(
            ServerTarget.EtcdNet, null, "--warning-unary-request-duration=1us", "--bcrypt-cost=4");
        using var admin = new GrpcTestClient(server.ClientUrl);
        string token = await EnableAuthAsync(admin);

        using (var watcher = new GrpcTestClient(server.ClientUrl))
        using (var stranger = new GrpcTestClient(server.ClientUrl))
        using (var gateway = new HttpClient(new SocketsHttpHandler { UseProxy = false }))
        {
            using var stream = watcher.Open<WatchRequest, WatchResponse>(
                "/etcdserverpb.Watch/Watch", Headers(token, "watcher"));
            foreach (string key in new[] { "a", "b" })
            {
                stream.Send(new WatchRequest { CreateRequest = new() { Key = ByteString.CopyFromUtf8(key) } });
                Assert.False((await stream.NextAsync()).Canceled);
            }
            var login = new AuthenticateRequest { Name = "root", Password = "wrong" };
            var denied = await stranger.CallRawAsync<AuthenticateResponse>(
                Auth + "Authenticate", GrpcFrames.Encode(login), Headers("invalid", "stranger"));
            Assert.Equal(GrpcStatus.InvalidArgument, denied.Status);
            await PutThroughGatewayAsync(gateway, server.ClientUrl, token);

            // A call or stream message can be recorded just after its response is sent.
            ClientsResponse seen = await UntilAsync(admin, token, static response =>
                response.SlowRequests.Any(static slow => slow.Method == "/etcdserverpb.KV/Put")
                && response.Clients.Any(static client => client is { UserAgent: "watcher", Requests: >= 2 }));
            ClientSummary watching = Assert.Single(seen.Clients, static client => client.UserAgent == "watcher");
            Assert.Equal(("root", 2L, 2L), (watching.User, watching.Requests, watching.WatchCount));
            Assert.Equal("a b", string.Join(' ', watching.Watches.Select(static range => range.Key.ToStringUtf8())));
            Assert.Empty(Assert.Single(seen.Clients, static client => client.UserAgent == "stranger").User);
            ClientSummary json = Assert.Single(seen.Clients, static client => client.UserAgent == "gateway");
            Assert.Equal(("root", 1L), (json.User, json.Requests));
            SlowRequest put = Assert.Single(seen.SlowRequests, static slow => slow.Method == "/etcdserverpb.KV/Put");
            Assert.Equal(("key:\"k\" value_size:6", json.Address, "OK"), (put.Request, put.Address, put.Status));
            Assert.DoesNotContain("secret", seen.ToString(), StringComparison.Ordinal);
            Assert.DoesNotContain(token, seen.ToString(), StringComparison.Ordinal);
        }

        ClientsResponse left = await UntilAsync(admin, token, static response => response.Total == 1);
        Assert.Equal("root", Assert.Single(left.Clients).User);
        Assert.DoesNotContain(
            left.SlowRequests, static slow => slow.Method.Contains("Inspection", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_burst_of_slow_requests_is_listed_more_fully_than_it_is_logged()
    {
        await using var server = await ServerProcess.StartAsync(
            ServerTarget.EtcdNet, null, "--warning-unary-request-duration=1us", "--bcrypt-cost=4");
        using var client = new GrpcTestClient(server.ClientUrl);
        string token = await EnableAuthAsync(client);
        var results = await Task.WhenAll(Enumerable.Range(1000, 1000).Select(number => client.CallRawAsync<PutResponse>(
            "/etcdserverpb.KV/Put", GrpcFrames.Encode(new PutRequest { Key = ByteString.CopyFromUtf8($"k{number}") }),
            Headers(token, "writer"))));
        Assert.All(results, static result => Assert.NotNull(result.Answer));

        ClientsResponse seen = await UntilAsync(client, token, static response => response.SlowRequests.Count == 100);
        string[] keys = [.. seen.SlowRequests.Where(static slow => slow.Method == "/etcdserverpb.KV/Put")
            .Select(static slow => slow.Request.Split('"')[1])];
        Assert.Distinct(keys);
        // The log is complete once the member has exited.
        await server.TerminateAsync();
        Assert.Contains(keys, key => !server.Log.Contains(key, StringComparison.Ordinal));
    }

    private static Dictionary<string, string> Headers(string token, string userAgent) =>
        new() { ["token"] = token, ["user-agent"] = userAgent };

    private static async Task PutThroughGatewayAsync(HttpClient gateway, Uri server, string token)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, new Uri(server, "/v3/kv/put"));
        request.Content = new StringContent($$"""{"key":"aw==","value":"{{Convert.ToBase64String("secret"u8)}}"}""");
        request.Headers.TryAddWithoutValidation("Authorization", token);
        request.Headers.TryAddWithoutValidation("User-Agent", "gateway");
        using HttpResponseMessage response = await gateway.SendAsync(request);
        response.EnsureSuccessStatusCode();
    }

    private static async Task<string> EnableAuthAsync(GrpcTestClient admin)
    {
        _ = (await admin.CallAsync<AuthUserAddResponse>(
            Auth + "UserAdd", new AuthUserAddRequest { Name = "root", Password = Password })).Answer;
        _ = (await admin.CallAsync<AuthUserGrantRoleResponse>(
            Auth + "UserGrantRole", new AuthUserGrantRoleRequest { User = "root", Role = "root" })).Answer;
        _ = (await admin.CallAsync<AuthEnableResponse>(Auth + "AuthEnable", new AuthEnableRequest())).Answer;
        return (await admin.CallAsync<AuthenticateResponse>(
            Auth + "Authenticate", new AuthenticateRequest { Name = "root", Password = Password })).Answer.Token;
    }

    private static async Task<ClientsResponse> UntilAsync(
        GrpcTestClient admin, string token, Func<ClientsResponse, bool> condition)
    {
        ClientsResponse last = new();
        await Deadline.UntilAsync(async () => condition(last = await ListAsync()), TimeSpan.FromSeconds(30));
        return last;

        async Task<ClientsResponse> ListAsync() => (await admin.CallRawAsync<ClientsResponse>(
            "/etcdnetpb.Inspection/Clients", GrpcFrames.Encode(new ClientsRequest()), Headers(token, "admin"))).Answer;
    }
}
