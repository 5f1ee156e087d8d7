using System.Text;
using System.Text.Json;
using EtcdNet.Conformance.Startup;
using EtcdNet.Conformance.Telemetry;
using EtcdNet.Host.Tests.Backups;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Configuration;

/// <summary>Gives a member secrets through each source, uses them, and searches everything that it shows.</summary>
public sealed class SecretTests : IDisposable
{
    private const string Canary = "canary";
    private const string Password = Canary + "-root";
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    private static readonly string[] s_pages = ["debug/vars", "metrics", "health", "readyz?verbose", "version"];
    private static readonly string[] s_inspections = ["session", "overview", "activity", "clients", "backups"];

    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("flags", false)]
    [InlineData("variables", true)]
    [InlineData("file", false)]
    public async Task No_output_has_a_secret(string source, bool joins)
    {
        await using var collector = await OtlpReceiver.StartAsync();
        await using var store = await S3Store.StartAsync();
        await using var discovery = await DiscoveryService.StartAsync();
        await discovery.SetSizeAsync(Canary, "1");
        // A member without data waits until it can list the backups.
        int requests = 0;
        store.Before = context => joins || Interlocked.Increment(ref requests) == 1
            ? Task.FromResult(false)
            : S3Store.RejectAsync(context, 403, "AccessDenied", "denied");
        ServerPlace place = ServerPlace.OnLoopback("m") with { InitialCluster = "" };
        Dictionary<string, string> settings = Settings(collector, store);
        settings["discovery-endpoints"] = joins ? "" : discovery.Server.Endpoint;
        settings["discovery-token"] = joins ? "" : Canary;
        settings["etcdnet-join"] = joins ? place.PeerUrl : "";
        await using ServerProcess server = Create(source, settings, place, store);
        await server.StartAsync();
        string backup = joins ? "saved and verified a backup" : "failed to save a backup";
        await Deadline.UntilAsync(() => Task.FromResult(server.Log.Contains(backup)), s_limit);

        using var http = new HttpClient { BaseAddress = server.ClientUrl };
        await PostAsync(http, "v3/auth/authenticate", $$"""{"name":"root","password":"{{Canary}}-wrong"}""");
        string login = await PostAsync(http, "v3/auth/authenticate", $$"""{"name":"root","password":"{{Password}}"}""");
        string token = JsonElement.Parse(login).GetProperty("token").GetString()!;
        http.DefaultRequestHeaders.TryAddWithoutValidation("Authorization", token);
        http.DefaultRequestHeaders.Add("X-EtcdNet-Console", "1");
        List<string> outputs =
        [
            await PostAsync(http, "v3/auth/user/add", $$"""{"name":"app","password":"{{Canary}}-app"}"""),
            await PostAsync(http, "v3/auth/user/changepw", $$"""{"name":"app","password":"{{Canary}}-new"}"""),
        ];
        foreach (string page in s_pages)
            outputs.Add(await http.GetStringAsync(page));
        foreach (string method in s_inspections)
            outputs.Add(await PostAsync(http, $"console/api/inspection/{method}", "{}"));
        Assert.DoesNotContain(outputs, static output => output.Contains("\"code\":", StringComparison.Ordinal));
        outputs.AddRange(await RunCommandsAsync(server));
        http.DefaultRequestHeaders.Clear();
        http.DefaultRequestHeaders.TryAddWithoutValidation("Authorization", Canary + ".1");
        outputs.Add(await PostAsync(http, "v3/kv/range", """{"key":"YQ=="}"""));
        await collector.SpanAsync(static span => span.Name.EndsWith("Authenticate", StringComparison.Ordinal));
        await server.TerminateAsync();

        Assert.Contains("\"audit\"", server.Log, StringComparison.Ordinal);
        Assert.NotEmpty(collector.Records);
        outputs.AddRange([server.Log, string.Concat(collector.Spans), string.Concat(collector.Records)]);
        Assert.DoesNotContain(outputs.SelectMany(static output => output.Split('\n')), line =>
            line.Contains(Canary, StringComparison.Ordinal) || line.Contains(token, StringComparison.Ordinal));
    }

    private static async Task<string> PostAsync(HttpClient http, string path, string json)
    {
        using var body = new StringContent(json, Encoding.UTF8, "application/json");
        using HttpResponseMessage response = await http.PostAsync(path, body);
        return await response.Content.ReadAsStringAsync();
    }

    private static async Task<List<string>> RunCommandsAsync(ServerProcess server)
    {
        string[] client = ["--endpoints", server.Endpoint, "--user", $"root:{Password}"];
        string[][] commands =
        [
            ["config", "check", .. server.Arguments], ["doctor", "-w", "json", .. client], ["status", .. client],
            ["get", "a", "--debug", .. client], ["migrate", "plan", "--to", "etcd", .. client],
        ];
        List<string> outputs = [];
        foreach (string[] command in commands)
        {
            CommandResult result = await Command.RunAsync(
                server.Target.Binary, command, environment: server.Environment, limit: s_limit);
            Assert.True(result.ExitCode != 2 || command[0] == "doctor", result.Error);
            outputs.Add(result.Output + result.Error);
        }
        return outputs;
    }

    private Dictionary<string, string> Settings(OtlpReceiver collector, S3Store store) => new()
    {
        ["discovery-password"] = Canary,
        ["discovery-proxy"] = $"http://me:{Canary}@127.0.0.1:1",
        ["etcdnet-join-token-file"] = SecretFile("token"),
        ["auth-token"] = $"jwt,sign-method=HS256,priv-key={SecretFile("key")},secret={Canary}",
        ["backup-interval"] = "1h",
        ["backup-s3-bucket"] = "backups",
        ["backup-s3-endpoint"] = store.Url.Replace("://", $"://me:{Canary}@", StringComparison.Ordinal),
        ["enable-distributed-tracing"] = "true",
        ["distributed-tracing-address"] = collector.Address,
        ["distributed-tracing-sampling-rate"] = "1000000",
        ["etcdnet-otlp-logs"] = "true",
        ["log-level"] = "debug",
        ["bcrypt-cost"] = "4",
        ["warning-apply-duration"] = "1us",
        ["warning-unary-request-duration"] = "1us",
    };

    private ServerProcess Create(string source, Dictionary<string, string> settings, ServerPlace place, S3Store store)
    {
        File.WriteAllText(_directory.At("password"), Password);
        Dictionary<string, string> variables = new()
        {
            ["HOME"] = _directory.Path,
            ["AWS_EC2_METADATA_DISABLED"] = "true",
            ["AWS_ENDPOINT_URL"] = store.Url,
            ["AWS_ACCESS_KEY_ID"] = "key",
            ["AWS_SECRET_ACCESS_KEY"] = Canary + "-aws",
            ["AWS_SESSION_TOKEN"] = Canary + "-session",
            ["OTEL_EXPORTER_OTLP_HEADERS"] = $"authorization={Canary}",
            ["ETCD_UNKNOWN_PASSWORD"] = Canary,
            ["ETCD_ROOT_PASSWORD"] = Password,
            ["ETCD_ROOT_PASSWORD_FILE"] = source == "file" ? _directory.At("password") : "",
        };
        foreach ((string name, string value) in settings.Where(_ => source == "variables"))
            variables["ETCD_" + name.ToUpperInvariant().Replace('-', '_')] = value;
        string[] flags = [.. settings.Where(_ => source != "variables").Select(pair => $"--{pair.Key}={pair.Value}")];
        if (source == "file")
        {
            File.WriteAllLines(_directory.At("etcd.yml"),
            [
                "name: m", $"data-dir: {_directory.At("data")}",
                $"listen-client-urls: &client http://{place.Endpoint}", "advertise-client-urls: *client",
                $"listen-peer-urls: &peer {place.PeerUrl}", "initial-advertise-peer-urls: *peer",
                $"discovery-config: {{token: {Canary}, client: {{endpoints: '{settings["discovery-endpoints"]}',",
                $"  auth: {{password: {Canary}}}}}}}",
                .. settings.Select(static pair => $"{pair.Key}: '{pair.Value}'"),
            ]);
            flags = [.. flags, "--config-file", _directory.At("etcd.yml")];
        }
        return ServerProcess.Create(
            ServerTarget.EtcdNet, place with { Environment = variables }, _directory.At("data"), flags);
    }

    private string SecretFile(string name)
    {
        File.WriteAllText(_directory.At(name), $"{Canary}-{Guid.NewGuid():N}");
        return _directory.At(name);
    }
}
