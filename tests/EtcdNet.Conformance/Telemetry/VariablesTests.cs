using System.Security.Cryptography.X509Certificates;
using EtcdNet.Protocol.Otlp;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using static EtcdNet.Conformance.Telemetry.OtlpReceiver;

namespace EtcdNet.Conformance.Telemetry;

/// <summary>Tests OpenTelemetry's standard variables, for all three signals.</summary>
public sealed class VariablesTests
{
    private const string Otlp = "OTEL_EXPORTER_OTLP_";
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    private static readonly string[] s_all =
    [
        "--enable-distributed-tracing", "--distributed-tracing-sampling-rate=1000000", "--etcdnet-otlp-logs",
        "--etcdnet-otlp-metrics", "--etcdnet-otlp-metrics-interval=1s",
    ];

    [Theory]
    [InlineData("grpc")]
    [InlineData("http/protobuf")]
    public async Task Variables_set_the_endpoint_the_headers_and_the_attributes(string protocol)
    {
        await using var receiver = await OtlpReceiver.StartAsync(isHttp: protocol != "grpc");
        await using ServerProcess server = await StartAsync(
            s_all, (Otlp + "ENDPOINT", $"http://{receiver.Address}"), (Otlp + "PROTOCOL", protocol),
            (Otlp + "HEADERS", "x-tenant=a%20b,other=1"), (Otlp + "LOGS_HEADERS", "x-tenant=logs"),
            ("OTEL_RESOURCE_ATTRIBUTES", "k8s.cluster.name=prod,service.instance.id=pod"));

        foreach (Dictionary<string, string> resource in await ResourcesAsync(receiver))
        {
            Assert.Equal(
                ("prod", "pod", "etcd"),
                (resource["k8s.cluster.name"], resource["service.instance.id"], resource["service.name"]));
        }
        Assert.Equal(["logs: logs", "metrics: a b", "traces: a b"], receiver.Tenants.Distinct().Order());
        using var http = new HttpClient { BaseAddress = server.ClientUrl };
        await Deadline.UntilAsync(async () => (await http.GetStringAsync("/metrics")).Split('\n')
            .Count(line => line.StartsWith("etcdnet_otlp_sent_total{") && !line.EndsWith(" 0")) == 3, s_limit);
    }

    [Fact]
    public async Task Flags_override_variables_and_plaintext_bypasses_a_proxy()
    {
        await using var receiver = await OtlpReceiver.StartAsync();
        await using var other = await OtlpReceiver.StartAsync();
        await using ServerProcess server = await StartAsync(
            [.. s_all, $"--distributed-tracing-address={receiver.Address}", "--distributed-tracing-instance-id=m1"],
            (Otlp + "ENDPOINT", $"http://{other.Address}"), (Otlp + "PROTOCOL", "http/protobuf"),
            ("http_proxy", $"http://{other.Address}"), ("no_proxy", ""), ("NO_PROXY", ""),
            ("OTEL_RESOURCE_ATTRIBUTES", "service.instance.id=pod"));
        Assert.All(await ResourcesAsync(receiver), resource => Assert.Equal("m1", resource["service.instance.id"]));
        Assert.Empty(other.Tenants);
    }

    [Fact]
    public async Task Variables_alone_export_nothing()
    {
        await using var receiver = await OtlpReceiver.StartAsync();
        await using ServerProcess server = await StartAsync(
            [], (Otlp + "ENDPOINT", $"http://{receiver.Address}"), ("OTEL_TRACES_SAMPLER", "always_on"));
        Assert.Equal(0, await server.TerminateAsync());
        Assert.Empty(receiver.Tenants);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Certificates_turn_on_mutual_TLS_and_the_collector_is_verified(bool isTrusted)
    {
        using var authority = new TestCertificates();
        using var stranger = new TestCertificates("stranger");
        var (served, client) = ((isTrusted ? authority : stranger).Issue("collector"), authority.Issue("member"));
        using var certificate = X509Certificate2.CreateFromPemFile(served.Certificate, served.Key);
        await using var receiver = await OtlpReceiver.StartAsync(tls: new HttpsConnectionAdapterOptions
        {
            ServerCertificate = certificate,
            ClientCertificateMode = ClientCertificateMode.RequireCertificate,
            ClientCertificateValidation = static (presented, _, _) => presented.Subject == "CN=member",
        });
        await using ServerProcess server = await StartAsync(
            [.. s_all, $"--distributed-tracing-address={receiver.Address}"], ("no_proxy", "127.0.0.1"),
            (Otlp + "CERTIFICATE", authority.Authority), (Otlp + "CLIENT_CERTIFICATE", client.Certificate),
            (Otlp + "CLIENT_KEY", client.Key));
        if (isTrusted)
        {
            await ResourcesAsync(receiver);
        }
        else
        {
            await Deadline.UntilAsync(() => Task.FromResult(server.Log.Split('\n')
                .Count(line => line.Contains("cannot be reached") && line.Contains("certificate")) == 3), s_limit);
            Assert.Empty(receiver.Tenants);
        }
    }

    [Fact]
    public async Task A_batch_is_sent_again_if_the_collector_is_unavailable()
    {
        await using var receiver = await OtlpReceiver.StartAsync();
        receiver.RejectsNext = true;
        await using ServerProcess server = await StartAsync(
            [.. s_all[..2], $"--distributed-tracing-address={receiver.Address}"]);
        await receiver.SpanAsync(static span => span.Name == "etcdserverpb.KV/Put");
        Assert.False(receiver.RejectsNext);
        Assert.DoesNotContain("cannot be reached", server.Log, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Otlp + "HEADERS", "Bearer canary", "headers")]
    [InlineData(Otlp + "HEADERS", "a=canary%0d%0ab: c", "headers")]
    [InlineData(Otlp + "ENDPOINT", "canary", "endpoint")]
    [InlineData(Otlp + "CERTIFICATE", "/nonexistent/ca.pem", "ca.pem")]
    [InlineData("OTEL_DOTNET_EXPERIMENTAL_OTLP_RETRY", "always", "always")]
    [InlineData("OTEL_SDK_DISABLED", "true", "OTEL_SDK_DISABLED")]
    public async Task An_unusable_variable_disables_the_export_with_a_warning(string name, string value, string cause)
    {
        await using var receiver = await OtlpReceiver.StartAsync();
        await using ServerProcess server = await StartAsync(
            s_all, (Otlp + "ENDPOINT", $"https://{receiver.Address}"), ("no_proxy", "127.0.0.1"), (name, value));
        Assert.Equal(0, await server.TerminateAsync());
        Assert.Contains(cause, Assert.Single(server.Log.Split('\n'), line => line.Contains("cannot export to Open")));
        Assert.DoesNotContain("canary", server.Log, StringComparison.Ordinal);
    }

    private static async Task<ServerProcess> StartAsync(string[] flags, params (string Name, string Value)[] variables)
    {
        Dictionary<string, string> environment = [];
        foreach ((string name, string value) in variables)
            environment[name] = value;
        ServerPlace place = ServerPlace.OnLoopback("default") with { Environment = environment };
        var server = ServerProcess.Create(ServerTarget.EtcdNet, place, null, flags);
        try
        {
            await server.StartAsync();
            using var client = new EtcdClient(server.ClientUrl);
            await client.PutAsync("a", "1");
            return server;
        }
        catch
        {
            await server.DisposeAsync();
            throw;
        }
    }

    /// <summary>Waits for all three signals, and returns the attributes of their resources.</summary>
    private static async Task<IEnumerable<Dictionary<string, string>>> ResourcesAsync(OtlpReceiver receiver)
    {
        await Deadline.UntilAsync(
            () => Task.FromResult(!receiver.Traces.IsEmpty && !receiver.Metrics.IsEmpty && !receiver.Logs.IsEmpty),
            s_limit);
        Resource[] resources =
        [
            receiver.Traces.First().ResourceSpans[0].Resource, receiver.Logs.First().ResourceLogs[0].Resource,
            receiver.Metrics.First().ResourceMetrics[0].Resource,
        ];
        return resources.Select(static resource => Attributes(resource.Attributes));
    }
}
