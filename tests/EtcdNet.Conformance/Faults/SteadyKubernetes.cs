using System.Net;
using EtcdNet.Conformance.Kubernetes;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Faults;

/// <summary>A kube-apiserver. It replaces lost watches, so only its writes and reads can fail.</summary>
internal sealed class SteadyKubernetes(string version) : SteadyClient($"kube-apiserver-{version}")
{
    private readonly TestCertificates _authority = new();
    private ApiServer? _server;
    private int _objects;

    public async Task StartAsync(ClientAccess access)
    {
        string urls = string.Join(',', access.Endpoints.Select(static endpoint => $"http://{endpoint}"));
        // An old version cannot read the objects of a new one.
        _server = await ApiServer.StartAsync(version, _authority, urls, $"--etcd-prefix=/registry-{version}");
    }

    public override async Task<IEnumerable<string>> CallAsync()
    {
        string[][] calls = [["create", "namespace", $"n{++_objects}"], ["get", "namespace", "kube-system"]];
        CommandResult[] results =
            await Task.WhenAll(calls.Select(call => _server!.TryAsync(null, [.. call, "--request-timeout=50s"])));
        return calls.Where((_, i) => results[i].ExitCode != 0).Select(static call => call[0]);
    }

    /// <summary>
    /// The API server passes the deadline and the cancellation of a request on to etcd. It has one connection for each
    /// kind of object, which also carries the watch of its cache.
    /// </summary>
    public override async Task<int> AbandonAsync(IReadOnlyList<TimeSpan> waits)
    {
        const string Namespaces = "/api/v1/namespaces";
        int abandoned = 0;
        // It takes a timeout of zero for none.
        foreach (TimeSpan wait in waits.Select(static wait => wait + TimeSpan.FromMicroseconds(1)))
        {
            string timeout = $"?timeout={(long)wait.TotalMicroseconds}us";
            using var cancellation = new CancellationTokenSource(wait);
            Task<HttpStatusCode>[] calls =
            [
                _server!.SendAsync(HttpMethod.Get, $"{Namespaces}/kube-system{timeout}"),
                _server.SendAsync(HttpMethod.Get, $"{Namespaces}/kube-system", cancellation: cancellation.Token),
                _server.SendAsync(HttpMethod.Post, Namespaces + timeout, Manifests.Named($"n{++_objects}")),
            ];
            await ((Task)Task.WhenAll(calls)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            abandoned += calls.Count(static call =>
                call is not { IsCompletedSuccessfully: true, Result: HttpStatusCode.OK or HttpStatusCode.Created });
        }
        return abandoned;
    }

    public override Task<IEnumerable<string>> WatchAsync() => CallAsync();

    public override async ValueTask DisposeAsync()
    {
        await (_server?.DisposeAsync() ?? ValueTask.CompletedTask);
        _authority.Dispose();
    }
}
