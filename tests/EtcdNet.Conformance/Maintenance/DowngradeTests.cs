using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using DowngradeAction = EtcdNet.Protocol.Etcdserverpb.DowngradeRequest.Types.DowngradeAction;

namespace EtcdNet.Conformance.Maintenance;

/// <summary>The storage version follows the cluster version through a downgrade and its cancellation.</summary>
public sealed class DowngradeTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task The_storage_version_follows_the_cluster_version()
    {
        await using ServerProcess server = await ServerProcess.StartAsync(ServerTarget.EtcdNet);
        using var client = new EtcdClient(server.ClientUrl);
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        await ExpectAsync("3.6.0", inSnapshot: true);
        await DowngradeAsync(DowngradeAction.Enable);
        await ExpectAsync("3.5.0", inSnapshot: false);
        await DowngradeAsync(DowngradeAction.Cancel);
        await ExpectAsync("3.6.0", inSnapshot: true);

        async Task DowngradeAsync(DowngradeAction action)
        {
            var request = new DowngradeRequest { Action = action, Version = "3.5" };
            var reply = await client.Grpc.CallAsync<DowngradeResponse>("/etcdserverpb.Maintenance/Downgrade", request);
            Assert.NotNull(reply.Answer);
        }

        async Task ExpectAsync(string version, bool inSnapshot)
        {
            string expected = $"\"etcdcluster\":\"{version}\",\"storage\":\"{version}\"";
            var url = new Uri(server.ClientUrl, "/version");
            await Deadline.UntilAsync(
                async () => (await http.GetStringAsync(url)).Contains(expected, StringComparison.Ordinal), s_limit);
            Assert.Equal(version, (await client.StatusAsync()).Answer.StorageVersion);
            using HttpResponseMessage snapshot =
                await http.PostAsync(new Uri(server.ClientUrl, "/v3/maintenance/snapshot"), content: null);
            string lines = await snapshot.EnsureSuccessStatusCode().Content.ReadAsStringAsync();
            Assert.Equal(inSnapshot, lines.Contains("\"version\":\"3.6.0\"", StringComparison.Ordinal));
        }
    }
}
