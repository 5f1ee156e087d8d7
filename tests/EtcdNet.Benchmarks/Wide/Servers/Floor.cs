using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;
using Google.Protobuf.WellKnownTypes;

namespace EtcdNet.Benchmarks.Wide.Servers;

/// <summary>Measures the empty Grpc.AspNetCore service of <c>tests/EtcdNet.Floor</c>.</summary>
internal static class Floor
{
    private static readonly string _binary = Environment.GetEnvironmentVariable("ETCDNET_FLOOR")
        ?? Path.Combine(ServerTarget.Artifacts(), "publish", "EtcdNet.Floor", "native", "EtcdNet.Floor");

    /// <summary>Whether the service has been published, or ETCDNET_FLOOR names it.</summary>
    public static bool Exists { get; } = File.Exists(_binary);

    /// <summary>Returns the cost of empty calls from the same clients. The rows of a stage share the figure.</summary>
    public static Task<Cost> MeasureAsync(Side side, Rpc rpc, bool usesTls, bool usesToken) =>
        side.SharedAsync($"floor {rpc.Clients} {usesTls} {usesToken}", async () =>
        {
            using ClusterSecurity? security = usesTls ? new ClusterSecurity() : null;
            string[] files = security?.Authority.Issue("floor") is var (certificate, key) ? [certificate, key] : [];
            await using Command service = Command.Start(_binary, files);
            var bench = new Bench(
                side, [new Uri(await service.ReadLineAsync())], () => ProcessMeter.CpuSeconds(service.Id))
            {
                Tls = security?.Root, Token = usesToken ? "ignored" : null,
            };
            return await new Rpc("floor.Idle/Call", new Empty()) { Clients = rpc.Clients, Length = rpc.Length }
                .MeasureAsync(bench);
        });
}
