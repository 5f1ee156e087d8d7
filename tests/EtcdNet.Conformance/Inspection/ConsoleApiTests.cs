using System.Net;
using System.Text.Json;
using EtcdNet.Conformance.Authentication;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Inspection;

/// <summary>The console's API and the Inspection methods behind it, on a server process.</summary>
public sealed class ConsoleApiTests
{
    private const string Key = """{"key":"YQ=="}""";
    private const string AllKeys = """{"prefix":""}""";

    private static readonly string[] s_rootViews = ["overview", "activity", "clients", "backups"];

    [Fact]
    public async Task Each_method_authorizes_its_caller()
    {
        using var backups = new TempDirectory();
        await using var server = await ServerProcess.StartAsync(
            ServerTarget.EtcdNet, null, "--backup-interval=1h", $"--backup-dir={backups.Path}");
        using HttpClient http = Connect(server);
        Assert.DoesNotContain("etcdnetpb", await http.GetStringAsync("/metrics"), StringComparison.Ordinal);
        Assert.True((await ReadAsync(http, "inspection/session", null)).GetProperty("is_admin").GetBoolean());
        (await http.PostAsync("/v3/kv/put", new StringContent(Key))).EnsureSuccessStatusCode().Dispose();
        await HttpUsers.EnableAsync(http, "alice");
        string alice = await HttpUsers.TokenAsync(http, "alice");
        string root = await HttpUsers.TokenAsync(http, "root");

        await CheckSessionsAsync(http, alice, root);
        foreach (string view in (string[])[.. s_rootViews, "browse", "history", "usage", "search", "describe"])
        {
            string path = $"inspection/{view}";
            await AssertFailsAsync("user name is empty", http, path, null);
            await AssertFailsAsync("invalid auth token", http, path, "invalid");
            Assert.Equal((view, HttpStatusCode.OK), (view, (await PostAsync(http, path, root)).Status));
        }
        foreach (string view in (string[])[.. s_rootViews, "history", "describe"])
            await AssertFailsAsync("permission denied", http, $"inspection/{view}", alice);
        Assert.Contains("YQ==", (await PostAsync(http, "inspection/browse", root)).Body, StringComparison.Ordinal);
        foreach (string path in (string[])["inspection/browse", "inspection/usage", "inspection/search"])
            Assert.DoesNotContain("YQ==", (await ReadAsync(http, path, alice)).GetRawText(), StringComparison.Ordinal);
        await AssertFailsAsync("permission denied", http, "kv/range", alice);
        foreach (string change in (string[])["user/delete", "user/grant", "user/changepw", "role/add", "role/revoke"])
            await AssertFailsAsync("permission denied", http, $"auth/{change}", alice);

        Assert.True((await ReadAsync(http, "inspection/activity", root)).GetProperty("fsync_seconds").GetDouble() > 0);
        await CheckBackupsAsync(http, root, backups.Path);
        Assert.Contains("grpc_method=\"Overview\"", await http.GetStringAsync("/metrics"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_api_works_without_the_gateway_but_only_for_its_own_origin()
    {
        await using var server = await ServerProcess.StartAsync(
            ServerTarget.EtcdNet, null, "--enable-grpc-gateway=false", "--etcdnet-console", "--cors=*");
        using HttpClient http = Connect(server);
        Assert.Equal(HttpStatusCode.OK, (await PostAsync(http, "kv/range", null)).Status);
        foreach (string path in (string[])["kv/put", "auth/disable", "maintenance/snapshot"])
            Assert.Equal(HttpStatusCode.NotFound, (await PostAsync(http, path, null)).Status);

        using var preflight = new HttpRequestMessage(HttpMethod.Options, "/console/api/kv/txn");
        preflight.Headers.Add("Origin", "http://other.example");
        using HttpResponseMessage denied = await http.SendAsync(preflight);
        Assert.Equal(HttpStatusCode.MethodNotAllowed, denied.StatusCode);
        Assert.False(denied.Headers.Contains("Access-Control-Allow-Origin"));
        using HttpResponseMessage form = await http.PostAsync("/console/api/kv/txn", new StringContent("{}"));
        Assert.Equal(HttpStatusCode.Forbidden, form.StatusCode);

        http.DefaultRequestHeaders.Host = "other.example";
        http.DefaultRequestHeaders.Add("Origin", "http://other.example");
        http.DefaultRequestHeaders.Add("User-Agent", "Mozilla/5.0");
        Assert.Equal(HttpStatusCode.Forbidden, (await PostAsync(http, "kv/range", null)).Status);
    }

    [Fact]
    public async Task The_flag_turns_off_the_console_but_not_the_service()
    {
        await using var server = await ServerProcess.StartAsync(ServerTarget.EtcdNet, null, "--etcdnet-console=false");
        using HttpClient http = Connect(server);
        http.DefaultRequestHeaders.Add("Accept", "text/html");
        foreach (string path in (string[])["/", "/console", "/console/", "/console/index.html"])
        {
            using HttpResponseMessage response = await http.GetAsync(path);
            Assert.Equal((path, HttpStatusCode.NotFound), (path, response.StatusCode));
        }
        Assert.Equal((HttpStatusCode.NotFound, "404 page not found\n"), await PostAsync(http, "kv/range", null));
        Assert.Equal(server.Name, (await InspectionClusterTests.SessionAsync(server)).MemberName);
    }

    private static async Task CheckSessionsAsync(HttpClient http, string alice, string root)
    {
        const string Session = "inspection/session";
        Assert.Equal((HttpStatusCode.OK, """{"auth_enabled":true}"""), await PostAsync(http, Session, null));
        await AssertFailsAsync("invalid auth token", http, Session, "invalid");
        JsonElement user = await ReadAsync(http, Session, alice);
        Assert.Equal("alice", user.GetProperty("user").GetString());
        Assert.False(user.TryGetProperty("is_admin", out _));
        Assert.False(user.TryGetProperty("readable", out _));
        JsonElement admin = await ReadAsync(http, Session, root);
        Assert.True(admin.GetProperty("is_admin").GetBoolean());
        Assert.Equal("""[{"key":"AA==","range_end":"AA=="}]""", admin.GetProperty("readable").GetRawText());
    }

    private static async Task CheckBackupsAsync(HttpClient http, string root, string directory)
    {
        JsonElement destination = default;
        await Deadline.UntilAsync(async () =>
        {
            destination = (await ReadAsync(http, "inspection/backups", root)).GetProperty("destinations")[0];
            // The files are missing if listing the directory has timed out.
            return destination.TryGetProperty("last_success", out _) && destination.TryGetProperty("files", out _);
        }, TimeSpan.FromMinutes(1));
        Assert.Equal(directory, destination.GetProperty("location").GetString());
        JsonElement file = Assert.Single(destination.GetProperty("files").EnumerateArray());
        Assert.True(File.Exists(Path.Combine(directory, file.GetProperty("name").GetString()!)));
    }

    private static HttpClient Connect(ServerProcess server) =>
        new(new SocketsHttpHandler { UseProxy = false, AllowAutoRedirect = false }) { BaseAddress = server.ClientUrl };

    private static async Task AssertFailsAsync(string error, HttpClient http, string path, string? token)
    {
        string body = (await PostAsync(http, path, token)).Body;
        Assert.True(body.Contains(error, StringComparison.Ordinal), $"{path} returned {body}");
    }

    private static async Task<JsonElement> ReadAsync(HttpClient http, string path, string? token)
    {
        (HttpStatusCode status, string body) = await PostAsync(http, path, token);
        Assert.True(status == HttpStatusCode.OK, $"{path} returned {body}");
        using var json = JsonDocument.Parse(body);
        return json.RootElement.Clone();
    }

    private static async Task<(HttpStatusCode Status, string Body)> PostAsync(
        HttpClient http, string path, string? token)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, $"/console/api/{path}");
        bool needsKey = path is "kv/range" or "inspection/history" or "inspection/describe";
        request.Content = new StringContent(needsKey ? Key : path == "inspection/session" ? AllKeys : "{}");
        request.Headers.Add("X-EtcdNet-Console", "1");
        if (token is not null)
            request.Headers.TryAddWithoutValidation("Authorization", token);
        using HttpResponseMessage response = await http.SendAsync(request);
        return (response.StatusCode, await response.Content.ReadAsStringAsync());
    }
}
