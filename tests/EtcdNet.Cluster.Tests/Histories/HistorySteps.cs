using System.Net.Security;
using System.Text.RegularExpressions;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Histories;

/// <summary>What an operator does to a member, and the observations that the tests of histories share.</summary>
internal static partial class HistorySteps
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(90);

    public static async Task WipeAsync(this ServerProcess server)
    {
        if (server.IsRunning)
            await server.KillAsync();
        Directory.Delete(server.DataDirectory, recursive: true);
    }

    public static Task StartAllAsync(params IEnumerable<ServerProcess> servers) =>
        Task.WhenAll(servers.Select(static server => server.StartAsync()));

    public static async Task LogsAsync(this ServerProcess server, string text)
    {
        try
        {
            await Deadline.UntilAsync(
                () => Task.FromResult(server.LogSinceStart.Contains(text, StringComparison.Ordinal)), s_limit);
        }
        catch (TimeoutException)
        {
            Assert.Fail($"{server.Name} did not log \"{text}\":\n{server.LogSinceStart}");
        }
    }

    /// <summary>Waits until all members report an ID, and returns it. It must be the same on all.</summary>
    public static async Task<string> CommonIdAsync(params IEnumerable<ServerProcess> servers)
    {
        SslClientAuthenticationOptions? tls = (servers as ProcessCluster)?.RootEndpoints.Tls;
        var ids = new HashSet<string>();
        foreach (ServerProcess server in servers)
        {
            Match match = Match.Empty;
            await Deadline.UntilAsync(
                async () => (match = Info().Match(await server.MetricsAsync(tls))).Success, s_limit);
            ids.Add(match.Groups[1].Value);
        }
        return Assert.Single(ids);
    }

    public static async Task<string> MetricsAsync(this ServerProcess server, SslClientAuthenticationOptions? tls = null)
    {
        using var http = new HttpClient(new SocketsHttpHandler { SslOptions = tls ?? new() });
        return await http.GetStringAsync(new Uri(server.ClientUrl, "/metrics"));
    }

    public static Task PutAsync(this ServerProcess server, string key, string value) =>
        EtcdCtl.UntilDoneAsync(server.Endpoint, "put", key, value);

    public static async Task<string> GetAsync(this ServerProcess server, string key, string consistency = "l") =>
        (await EtcdCtl.UntilDoneAsync(server.Endpoint, "get", key, "--print-value-only", "--consistency", consistency))
        .Trim();

    [GeneratedRegex(@"^etcdnet_server_history_info\{id=""([0-9a-f]{16})""\} 1$", RegexOptions.Multiline)]
    private static partial Regex Info();
}
