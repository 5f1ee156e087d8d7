using System.Text;
using System.Text.RegularExpressions;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Cluster.Tests.Overload;

internal enum Wire { Http, Grpc, WebSocket }

/// <summary>A request of the load. A burst consists of the requests of one kind.</summary>
internal sealed record LoadRequest(string Kind, HttpMethod Verb, string Path, Func<byte[]>? Body = null)
{
    public Wire Wire { get; init; }

    /// <summary>Part of an error that counts as a success, because the request is meant to be rejected.</summary>
    public string? Error { get; init; }

    /// <summary>For a stream, the number of response bytes after which it counts as a success.</summary>
    public int? StreamBytes { get; init; }

    public (string Name, string Value)? Header { get; init; }
}

/// <summary>Requests for all RPCs and HTTP routes.</summary>
internal static partial class LoadCatalog
{
    private static readonly JsonFormatter s_json =
        new(JsonFormatter.Settings.Default.WithPreserveProtoFieldNames(true));

    public static LoadRequest[] All(LoadData data)
    {
        var (gateway, console) = (Routes("RpcTable.cs"), Routes("ConsoleRoutes.cs"));
        List<LoadRequest> all = [.. Plain()];
        foreach (RpcSample sample in RpcSamples.All(data))
        {
            var call = new LoadRequest(sample.Kind, HttpMethod.Post, RpcSamples.PathOf(sample.Method))
            {
                Body = BodyOf(sample, static message => Encoding.UTF8.GetBytes(s_json.Format(message))),
                Error = sample.Error,
                StreamBytes = sample.StreamBytes,
                Header = sample.Error == RpcSamples.Expired ? ("grpc-timeout", "1S") : null,
            };
            all.Add(call with { Wire = Wire.Grpc, Body = BodyOf(sample, GrpcFrames.Encode) });
            string size = sample.Kind.StartsWith("large") || sample.StreamBytes > 1 ? "large-" : "";
            foreach (string path in gateway[call.Path])
            {
                all.Add(call with { Kind = size + "gateway", Path = path });
                all.Add(call with { Kind = size + "websocket", Path = path, Wire = Wire.WebSocket });
            }

            all.AddRange(console[call.Path].Select(path =>
                call with { Kind = "console", Path = "/console/api/" + path, Header = ("X-EtcdNet-Console", "1") }));
        }

        return [.. all];
    }

    private static LoadRequest[] Plain() =>
    [
        .. Gets("health", "/health", "/livez", "/readyz?verbose", "/livez/serializable_read", "/version"),
        .. Gets("metrics", "/metrics", "/debug/vars"),
        new("metrics", HttpMethod.Get, "/metrics") { Header = ("Accept-Encoding", "gzip") },
        .. Gets("console", "/console", "/console/", "/console/main.js"),
        new("console", HttpMethod.Get, "/") { Header = ("Accept", "text/html") },
        new("gateway", HttpMethod.Get, "/unknown") { Error = "404" },
        Put("gateway", "/v3beta/maintenance/status", "{}"),
        Put("cluster", "/config/local/log", """{"Level":"INFO"}"""),
        Put("v2", "/v2/keys/small", "value=v"),
        Put("v2", "/v2/keys/queue", "value=v&ttl=1") with { Verb = HttpMethod.Post },
        new("v2", HttpMethod.Delete, "/v2/keys/small") { Error = "Key not found" },
        new("v2", HttpMethod.Get, "/v2/stats/leader") { Error = "not current leader" },
        new("v2", HttpMethod.Get, "/v2/keys/?wait=true&recursive=true&stream=true") { StreamBytes = 0 },
        .. Gets("v2", "/v2/keys/?quorum=true", "/v2/members", "/v2/machines", "/v2/stats/self", "/v2/stats/store"),
        .. Gets("v2", "/v2/auth/enable", "/v2/auth/users", "/v2/auth/roles"),
        Put("large-v2", "/v2/keys/large/key", "value=" + new string('v', 256 << 10)),
        .. Gets("large-v2", "/v2/keys/?recursive=true"),
    ];

    private static IEnumerable<LoadRequest> Gets(string kind, params string[] paths) =>
        paths.Select(path => new LoadRequest(kind, HttpMethod.Get, path));

    private static LoadRequest Put(string kind, string path, string body)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(body);
        return new LoadRequest(kind, HttpMethod.Put, path, () => bytes);
    }

    private static Func<byte[]> BodyOf(RpcSample sample, Func<IMessage, byte[]> encode)
    {
        byte[] constant = encode(sample.Message);
        return () => sample.Messages is null ? constant : [.. sample.Messages().SelectMany(encode)];
    }

    /// <summary>Reads the paths of each method from the server's source, so that new routes join the load.</summary>
    private static ILookup<string, string> Routes(string file)
    {
        string project = Path.Combine(ServerTarget.Artifacts(), "..", "src");
        string source = File.ReadAllText(Directory.GetFiles(project, file, SearchOption.AllDirectories).Single());
        var routes = Route().Matches(source)
            .SelectMany(static row => row.Groups[2].Captures.Select(path => (Method: row.Groups[1].Value, path.Value)))
            .ToLookup(static route => route.Method, static route => route.Value);
        Assert.True(routes.Count > 0, $"found no routes in {file}");
        return routes;
    }

    [GeneratedRegex("""(/[\w.]+/\w+)"(?:,[^"]*\.At\(|\s+=>\s+)(?:"([^"]+)"(?:, )?)+""")]
    private static partial Regex Route();
}
