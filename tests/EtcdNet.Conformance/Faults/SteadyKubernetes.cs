using EtcdNet.Conformance.Kubernetes;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Faults;

/// <summary>A kube-apiserver. It replaces lost watches, so only its writes and reads can fail.</summary>
internal sealed class SteadyKubernetes : SteadyClient
{
    private readonly TestCertificates _authority = new();
    private ApiServer? _server;
    private int _objects;

    public SteadyKubernetes()
        : base("kube-apiserver")
    {
    }

    public async Task StartAsync(ClientAccess access) => _server = await ApiServer.StartAsync(
        _authority, string.Join(',', access.Endpoints.Select(static endpoint => $"http://{endpoint}")));

    public override async Task<IEnumerable<string>> CallAsync()
    {
        string[][] calls = [["create", "namespace", $"n{++_objects}"], ["get", "namespace", "kube-system"]];
        CommandResult[] results =
            await Task.WhenAll(calls.Select(call => _server!.TryAsync(null, [.. call, "--request-timeout=50s"])));
        return calls.Where((_, i) => results[i].ExitCode != 0).Select(static call => call[0]);
    }

    public override Task<IEnumerable<string>> WatchAsync() => CallAsync();

    public override async ValueTask DisposeAsync()
    {
        await (_server?.DisposeAsync() ?? ValueTask.CompletedTask);
        _authority.Dispose();
    }
}
