using System.Net;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Authentication;

/// <summary>
/// Tests authentication outside gRPC: health checks, the JSON gateway, restarts and files. Scripts/auth.txt covers the
/// RPCs.
/// </summary>
public sealed class AuthenticationTests : IDisposable
{
    private const string Password = "correct-horse-battery";
    private readonly TempDirectory _directory = new();
    private readonly HttpClient _http = new();

    public void Dispose()
    {
        _http.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public async Task A_member_is_healthy_while_it_asks_for_users()
    {
        await using var server = await StartAsync();
        foreach (var path in (string[])["/health", "/health?serializable=true", "/livez", "/readyz", "/metrics", "/version"])
        {
            using var response = await _http.GetAsync(new Uri(server.ClientUrl, path));
            Assert.True(response.StatusCode == HttpStatusCode.OK, $"{path}: {await response.Content.ReadAsStringAsync()}");
        }
    }

    [Fact]
    public async Task The_gateway_takes_the_token_of_the_authorization_header()
    {
        await using var server = await StartAsync();
        var token = await TokenAsync(server);
        Assert.Equal((HttpStatusCode.OK, ""), await PutAsync(server, token));
        Assert.Equal((HttpStatusCode.BadRequest, "etcdserver: user name is empty"), await PutAsync(server, null));
        Assert.Equal((HttpStatusCode.Unauthorized, "etcdserver: invalid auth token"), await PutAsync(server, token + "1"));
        // etcd accepts the Bearer scheme since 3.6.12.
        if (server.Target.AtLeast(3, 6))
            Assert.Equal((HttpStatusCode.OK, ""), await PutAsync(server, "Bearer " + token));
    }

    [Fact]
    public async Task Users_and_tokens_survive_a_restart()
    {
        Assert.SkipUnless(ServerTarget.UnderTest.IsEtcdNet, "etcd does not store tokens");
        await using var server = await StartAsync();
        var before = await TokenAsync(server);
        for (int restart = 0; restart < 2; restart++)
        {
            await server.TerminateAsync();
            await server.StartAsync();
            Assert.Equal((HttpStatusCode.OK, ""), await PutAsync(server, before));
        }
        Assert.Equal(HttpStatusCode.Unauthorized, (await PutAsync(server, before + "1")).Status);
        Assert.Equal((HttpStatusCode.OK, ""), await PutAsync(server, await TokenAsync(server)));
    }

    [Fact]
    public async Task Users_and_tokens_survive_kill_9_and_passwords_are_nowhere_to_be_read()
    {
        await using var server = await StartAsync();
        var before = await TokenAsync(server);
        await server.KillAsync();
        await server.StartAsync();
        Assert.Equal(HttpStatusCode.BadRequest, (await PutAsync(server, null)).Status);
        Assert.Equal((HttpStatusCode.OK, ""), await PutAsync(server, await TokenAsync(server)));
        Assert.Equal((HttpStatusCode.OK, ""), await PutAsync(server, before));
        await server.TerminateAsync();
        Assert.DoesNotContain(Password, server.Log, StringComparison.Ordinal);
        foreach (var file in Directory.GetFiles(server.DataDirectory, "*", SearchOption.AllDirectories))
            Assert.True((await File.ReadAllBytesAsync(file)).AsSpan().IndexOf(Encoding.ASCII.GetBytes(Password)) < 0, file);
    }

    [Fact]
    public async Task Web_tokens_outlive_restarts_but_no_change_of_permissions()
    {
        using var rsa = RSA.Create(2048);
        var key = Path.Combine(_directory.Path, "key.pem");
        await File.WriteAllTextAsync(key, rsa.ExportRSAPrivateKeyPem());
        await using var server = await StartAsync("--auth-token", $"jwt,sign-method=RS256,priv-key={key},ttl=10m");
        var token = await TokenAsync(server);
        Assert.Equal(3, token.Split('.').Length);
        Assert.Equal((HttpStatusCode.OK, ""), await PutAsync(server, token));
        await server.KillAsync();
        await server.StartAsync();
        Assert.Equal((HttpStatusCode.OK, ""), await PutAsync(server, token));
        await PostAsync(server, "auth/role/add", """{"name":"new"}""", token);
        Assert.Equal((HttpStatusCode.BadRequest, "etcdserver: revision of auth store is old"), await RangeAsync(server, token));
        Assert.Equal((HttpStatusCode.OK, ""), await RangeAsync(server, await TokenAsync(server)));
    }

    [Fact]
    public async Task The_log_tells_who_changed_what_and_no_secret_at_any_level()
    {
        const string value = "only-for-readers", other = "staple-of-another";
        await using var server = await StartAsync("--log-level", "debug");
        ServerTarget.RequireEtcdNet();
        var token = await TokenAsync(server);
        await PostAsync(server, "auth/user/add", $$"""{"name":"bob","password":"{{other}}"}""", token);
        await PostAsync(server, "auth/role/add", """{"name":"r"}""", token);
        await PostAsync(server, "auth/role/grant", """{"name":"r","perm":{"permType":"WRITE","key":"YQ==","range_end":"Yg=="}}""", token);
        await PostAsync(server, "auth/user/grant", """{"user":"bob","role":"r"}""", token);
        var bob = (await PostAsync(server, "auth/authenticate", $$"""{"name":"bob","password":"{{other}}"}""", null)).GetProperty("token").GetString()!;
        var put = $$"""{"key":"YQ==","value":"{{Convert.ToBase64String(Encoding.UTF8.GetBytes(value))}}"}""";
        foreach (var user in (string[])[token, bob])
            await PostAsync(server, "kv/put", put, user);
        await PostAsync(server, "kv/txn", $$"""{"compare":[{"key":"YQ==","target":"VALUE","value":"{{Convert.ToBase64String(Encoding.UTF8.GetBytes(value))}}"}],"success":[{"request_put":{{put}}}]}""", token);
        await PostAsync(server, "kv/range", """{"key":"YQ=="}""", token);
        foreach (var (path, body) in (IEnumerable<(string, string)>)
        [
            ("auth/user/get", """{"name":"bob"}"""), ("auth/user/list", "{}"), ("auth/role/get", """{"role":"r"}"""), ("auth/role/list", "{}"), ("auth/status", "{}"),
            ("auth/user/changepw", $$"""{"name":"bob","password":"{{other}}2"}"""), ("auth/user/revoke", """{"name":"bob","role":"r"}"""),
            ("auth/role/revoke", """{"role":"r","key":"YQ==","range_end":"Yg=="}"""), ("auth/role/delete", """{"role":"r"}"""), ("auth/user/delete", """{"name":"bob"}"""),
            ("maintenance/alarm", """{"action":"ACTIVATE","alarm":"NOSPACE"}"""), ("maintenance/alarm", """{"action":"DEACTIVATE","alarm":"NOSPACE"}"""),
            ("maintenance/alarm", """{"action":"GET"}"""), ("auth/disable", "{}"),
        ])
            await PostAsync(server, path, body, token);
        await TryAsync(server, "auth/authenticate", $$"""{"name":"root","password":"{{other}}3"}""", null);
        await TryAsync(server, "kv/put", put, token + "x");
        await server.TerminateAsync();

        foreach (var secret in (string[])[Password, other, value, Convert.ToBase64String(Encoding.UTF8.GetBytes(value)), token.Split('.')[0], bob.Split('.')[0], "$2a$", "$2b$", "JDJh", "JDJi"])
            Assert.DoesNotContain(secret, server.Log, StringComparison.Ordinal);
        JsonElement[] lines = [.. server.Log.Split('\n').Where(static line => line.Contains("\"msg\":\"audit\"", StringComparison.Ordinal)).Select(static line => JsonElement.Parse(line))];
        Assert.Equal(
            """
            AuthUserAdd root by nobody, AuthRoleAdd root by nobody, AuthUserGrantRole root: root by nobody, AuthEnable  by nobody,
            AuthUserAdd bob by root, AuthRoleAdd r by root, AuthRoleGrantPermission r: WRITE key:"a" range_end:"b" by root, AuthUserGrantRole bob: r by root,
            AuthUserChangePassword bob by root, AuthUserRevokeRole bob: r by root, AuthRoleRevokePermission r: key:"a" range_end:"b" by root, AuthRoleDelete r by root,
            AuthUserDelete bob by root, Alarm ACTIVATE NOSPACE of 0 by root, Alarm DEACTIVATE NOSPACE of 0 by root, AuthDisable  by root
            """.ReplaceLineEndings(" "),
            string.Join(", ", lines.Select(static line => $"{Text(line, "change")} {Text(line, "subject")} by {(Text(line, "user") is { Length: > 0 } user ? user : "nobody")}")));
        Assert.All(lines, static line => Assert.StartsWith("127.0.0.1:", Text(line, "remote"), StringComparison.Ordinal));

        static string Text(JsonElement line, string name) => line.GetProperty(name).GetString()!;
    }

    [Theory]
    [InlineData("root", 1)]
    [InlineData("admin", 1)]
    [InlineData("root", 3)]
    public async Task A_fresh_cluster_gets_its_first_user_before_it_serves_anybody(string user, int members)
    {
        ServerTarget.RequireEtcdNet();
        var environment = new Dictionary<string, string> { ["ETCD_ROOT_USER"] = user, ["ETCD_ROOT_PASSWORD"] = Password };
        ServerPlace[] places = [.. Enumerable.Range(0, members).Select(static number => ServerPlace.OnLoopback($"m{number}"))];
        var cluster = string.Join(',', places.Select(static place => place.InitialCluster));
        ServerProcess[] servers = [.. places.Select(place =>
            ServerProcess.Create(ServerTarget.UnderTest, place with { InitialCluster = cluster, Environment = environment }, null, "--bcrypt-cost", "4"))];
        try
        {
            await Task.WhenAll(servers.Select(static server => server.StartAsync()));
            foreach (var server in servers)
            {
                Assert.Equal((HttpStatusCode.BadRequest, "etcdserver: user name is empty"), await PutAsync(server, null));
                Assert.Equal((HttpStatusCode.OK, ""), await PutAsync(server, await TokenAsync(server, user)));
                var status = await PostAsync(server, "auth/status", "{}", await TokenAsync(server, user));
                Assert.Equal(user == "root" ? "4" : "6", status.GetProperty("authRevision").GetString());
                Assert.DoesNotContain(Password, server.Log, StringComparison.Ordinal);
            }
            // Once disabled, authentication stays disabled across restarts.
            await PostAsync(servers[0], "auth/disable", "{}", await TokenAsync(servers[0], user));
            foreach (var server in servers)
            {
                await server.TerminateAsync();
                await server.StartAsync();
                Assert.Equal((HttpStatusCode.OK, ""), await PutAsync(server, null));
            }
        }
        finally
        {
            foreach (var server in servers)
                await server.DisposeAsync();
        }
    }

    /// <summary>Starts a server with a root user and authentication enabled.</summary>
    private async Task<ServerProcess> StartAsync(params string[] arguments)
    {
        var server = await ServerProcess.StartAsync(null, null, [.. arguments, "--bcrypt-cost", "4"]);
        await PostAsync(server, "auth/user/add", $$"""{"name":"root","password":"{{Password}}"}""", null);
        await PostAsync(server, "auth/role/add", """{"name":"root"}""", null);
        await PostAsync(server, "auth/user/grant", """{"user":"root","role":"root"}""", null);
        await PostAsync(server, "auth/enable", "{}", null);
        return server;
    }

    private async Task<string> TokenAsync(ServerProcess server, string user = "root")
    {
        var answer = await PostAsync(server, "auth/authenticate", $$"""{"name":"{{user}}","password":"{{Password}}"}""", null);
        return answer.GetProperty("token").GetString()!;
    }

    private async Task<JsonElement> PostAsync(ServerProcess server, string path, string json, string? token)
    {
        using var response = await SendAsync(server, path, json, token);
        var body = await response.Content.ReadAsStringAsync();
        Assert.True(response.IsSuccessStatusCode, $"{path}: {body}");
        return JsonElement.Parse(body);
    }

    private Task<(HttpStatusCode Status, string Error)> PutAsync(ServerProcess server, string? token) => TryAsync(server, "kv/put", """{"key":"YQ==","value":"YQ=="}""", token);

    private Task<(HttpStatusCode Status, string Error)> RangeAsync(ServerProcess server, string? token) => TryAsync(server, "kv/range", """{"key":"YQ=="}""", token);

    private async Task<(HttpStatusCode Status, string Error)> TryAsync(ServerProcess server, string path, string json, string? token)
    {
        using var response = await SendAsync(server, path, json, token);
        var answer = JsonElement.Parse(await response.Content.ReadAsStringAsync());
        return (response.StatusCode, answer.TryGetProperty("message", out var message) ? message.GetString()! : "");
    }

    private async Task<HttpResponseMessage> SendAsync(ServerProcess server, string path, string json, string? token)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, new Uri(server.ClientUrl, $"/v3/{path}")) { Content = new StringContent(json) };
        if (token is not null)
            request.Headers.TryAddWithoutValidation("Authorization", token);
        return await _http.SendAsync(request);
    }
}
