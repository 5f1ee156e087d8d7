using System.Text.Json;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Observing;

/// <summary>A real Prometheus that scrapes the given servers every second.</summary>
internal sealed class PrometheusServer : IAsyncDisposable
{
    private readonly TempDirectory _directory = new();
    private readonly HttpClient _http;
    private readonly Command _process;

    /// <summary>Starts Prometheus.</summary>
    /// <param name="targets">The host:port targets of the job "etcd".</param>
    public PrometheusServer(IEnumerable<string> targets)
    {
        string list = string.Join(", ", targets.Select(static target => $"'{target}'"));
        File.WriteAllText(_directory.At("prometheus.yml"), $$"""
            global: {scrape_interval: 1s, scrape_timeout: 1s}
            scrape_configs:
            - job_name: etcd
              static_configs: [{targets: [{{list}}]}]
            """);
        (_http, _process) = Start(_directory.At("prometheus.yml"));
    }

    /// <summary>Starts Prometheus with a configuration file, which also sets the interval.</summary>
    public PrometheusServer(string configuration) => (_http, _process) = Start(configuration);

    /// <summary>Returns the current values of a query's series, or null if Prometheus is not ready.</summary>
    public async Task<double[]?> QueryAsync(string expression)
    {
        try
        {
            using var answer = await _http.PostAsync("/api/v1/query", new FormUrlEncodedContent([new("query", expression)]));
            if (answer.StatusCode == System.Net.HttpStatusCode.ServiceUnavailable)
                return null;
            var json = JsonElement.Parse(await answer.Content.ReadAsStringAsync());
            if (json.GetProperty("status").GetString() != "success")
                throw new InvalidOperationException($"{expression}: {json}");
            return [.. json.GetProperty("data").GetProperty("result").EnumerateArray()
                .Select(static series => double.Parse(series.GetProperty("value")[1].GetString()!))];
        }
        catch (HttpRequestException)
        {
            return null;
        }
    }

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        await _process.DisposeAsync();
        _directory.Dispose();
    }

    private (HttpClient Http, Command Process) Start(string configuration)
    {
        string address = $"127.0.0.1:{FreePorts.Take(1)[0]}";
        Command process = Command.Start("prometheus",
        [
            $"--config.file={configuration}", $"--storage.tsdb.path={_directory.At("data")}",
            $"--web.listen-address={address}",
        ]);
        return (new HttpClient { BaseAddress = new Uri($"http://{address}") }, process);
    }
}
