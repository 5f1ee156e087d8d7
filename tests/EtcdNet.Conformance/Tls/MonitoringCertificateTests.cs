using EtcdNet.Conformance.Authentication;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Health;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;
using EtcdNet.Testing.Requests;

namespace EtcdNet.Conformance.Tls;

/// <summary>The certificate for Prometheus reads metrics and health, and nothing else.</summary>
public sealed class MonitoringCertificateTests
{
    private const string Denial = "the certificate _prometheus can read only metrics and health";

    [Fact]
    public async Task Every_other_request_is_denied_with_and_without_authentication()
    {
        ServerTarget.RequireEtcdNet();
        using var ca = new TestCertificates();
        await using SecureServer server = await SecureServer.StartAsync(
            ServerTarget.UnderTest, ca, "--trusted-ca-file", ca.Authority, "--client-cert-auth", "--enable-v2",
            "--bcrypt-cost", "4");
        (string, string) files = ca.Issue("_prometheus");
        using var other = new CertificateCaller(new Uri(server.Url), ca, ca.Issue("_prometheus2"), token: null);
        Assert.Equal("OK", await other.CallAsync("/etcdserverpb.KV/Txn", new TxnRequest()));
        Assert.Equal((200, ""), await other.SendAsync(HttpMethod.Get, "/debug/vars"));
        await CheckAsync(token: null);

        using var http = new HttpClient { BaseAddress = server.Process.ClientUrl };
        await HttpUsers.EnableAsync(http);
        await CheckAsync(token: null);
        await CheckAsync(await HttpUsers.TokenAsync(http, "root"));

        async Task CheckAsync(string? token)
        {
            using var monitor = new CertificateCaller(new Uri(server.Url), ca, files, token);
            foreach (string path in (string[])["/metrics", "/health", "/livez", "/readyz/non_learner", "/version"])
                Assert.Equal((200, ""), await monitor.SendAsync(HttpMethod.Get, path));
            Assert.Equal("OK", await monitor.CallAsync("/grpc.health.v1.Health/Check", new HealthCheckRequest()));

            foreach (var (path, sample) in SampleRequests.All)
            {
                if (!path.StartsWith("/grpc.health.", StringComparison.Ordinal))
                    Assert.Contains(Denial, await monitor.CallAsync(path, sample.Request), StringComparison.Ordinal);
            }
            string[] others =
            [
                "/etcdserverpb.Watch/Watch", "/etcdserverpb.Lease/LeaseKeepAlive", "/v3electionpb.Election/Observe",
                "/etcdserverpb.Maintenance/Snapshot", "/etcdnetpb.Inspection/Browse", "/etcdnetpb.Inspection/Settings",
            ];
            foreach (string path in others)
                Assert.Contains(Denial, await monitor.OpenAsync(path, new SnapshotRequest()), StringComparison.Ordinal);

            (HttpMethod Method, string Path)[] requests =
            [
                (HttpMethod.Post, "/v3/kv/range"), (HttpMethod.Get, "/v3/watch"), (HttpMethod.Get, "/v2/keys/"),
                (HttpMethod.Get, "/v2/members"), (HttpMethod.Get, "/console/"), (HttpMethod.Get, "/debug/vars"),
                (HttpMethod.Post, "/console/api/kv/range"), (HttpMethod.Put, "/config/local/log"),
            ];
            foreach ((HttpMethod method, string path) in requests)
            {
                (int status, string error) = await monitor.SendAsync(method, path);
                Assert.True(status == 403 && error.Contains(Denial, StringComparison.Ordinal), $"{path}: {error}");
            }
        }
    }
}
