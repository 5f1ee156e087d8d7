using EtcdNet.Conformance.Commands;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Diagnostics;

/// <summary>The doctor with members that run, but are stalled, cut off or out of its reach.</summary>
public sealed class DoctorAvailabilityTests
{
    [Theory]
    [MemberData(nameof(DoctorClient.Products), MemberType = typeof(DoctorClient))]
    public async Task A_member_with_a_frozen_disk_is_named_although_it_does_not_know_the_token(string product)
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = DoctorClient.Target(product) });
        string latency = cluster.At("latency");
        cluster.Members[2].Place = cluster.Places[2] with { Launcher = await DoctorTimingTests.SlowDiskAsync(latency) };
        await cluster.StartAllAsync("--bcrypt-cost=4");
        await cluster.EnableAuthenticationAsync("secret");
        string[] flags = ["--user=root:secret", "--command-timeout=2s"];
        var doctor = new DoctorClient([.. flags, "--endpoints", $"{cluster[2].Endpoint},{cluster[0].Endpoint}"]);

        await File.WriteAllTextAsync(latency, "600000");
        await cluster.EtcdctlAsync("put key value --user=root:secret");
        if (product == "etcd")
            await doctor.CureAsync("behind", RepairAsync);
        else
            await doctor.CureAsync("stalled-disk", RepairAsync);
        await doctor.UntilHealthyAsync();

        async Task RepairAsync(Fix fix)
        {
            Assert.Matches(@"^m2 is stalled \(stage wal|read fails on m2", fix.Finding.Measured);
            if (product == "etcdnet")
                await doctor.UntilLineAsync("status", @"^m2 .*\(stalled\)");
            await fix.RunAsync();
            await File.WriteAllTextAsync(latency, "0");
        }
    }

    [Fact]
    public async Task A_peer_certificate_that_peers_reject_is_reported_before_and_after_a_restart()
    {
        using var authority = new TestCertificates(wishes: DoctorSecurityTests.ExpiringIn(400));
        using var foreign = new TestCertificates("foreign", wishes: DoctorSecurityTests.ExpiringIn(400));
        await using var cluster = await ProcessCluster.CreateAsync(new()
        {
            Target = ServerTarget.EtcdNet, Configure = static member => member.Place = member.Place.WithPeerTls(),
        });
        for (int index = 0; index < 3; index++)
            await LaunchAsync(index, authority);
        DoctorClient doctor = cluster.Doctor, impatient = DoctorClient.Of(cluster[0], "--command-timeout=2s");
        await doctor.UntilAsync("peer-links", "ok");

        Install(2, foreign);
        await doctor.CureAsync("new-link-fails tolerance-reduced", async fix =>
        {
            Assert.Matches("because TLS fails: .*m2", fix.Finding.Measured);
            Install(2, authority);
            await fix.RunAsync();
        });

        await LaunchAsync(1, foreign);
        await LaunchAsync(2, foreign);
        await impatient.CureAsync("no-quorum", async fix =>
        {
            await doctor.UntilLineAsync("status", "The cluster has no leader");
            await fix.RunAsync();
            Install(1, authority);
        });
        await impatient.CureAsync("link-down member-isolated", async fix =>
        {
            await fix.RunAsync();
            Install(2, authority);
        });
        await doctor.UntilAsync("fault-tolerance", "ok");

        void Install(int index, TestCertificates issuer)
        {
            (string certificate, string key) = issuer.Issue($"m{index}", DoctorSecurityTests.ExpiringIn(90));
            TestCertificates.Replace(cluster.At($"{index}.pem"), File.ReadAllText(certificate) + File.ReadAllText(key));
        }

        Task LaunchAsync(int index, TestCertificates issuer)
        {
            Install(index, issuer);
            return cluster.Members[index].LaunchAsync("--unsafe-no-fsync", "--peer-client-cert-auth",
                "--peer-cert-file", cluster.At($"{index}.pem"), "--peer-key-file", cluster.At($"{index}.pem"),
                "--peer-trusted-ca-file", authority.Authority);
        }
    }

    [Fact]
    public async Task Endpoints_and_members_that_cannot_be_checked_are_errors()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = ServerTarget.EtcdNet });
        await cluster.StartAllAsync();
        DoctorClient doctor = cluster.Doctor;
        string closed = $"127.0.0.1:{FreePorts.Take(1)[0]}";

        var mistyped = new DoctorClient("--endpoints", $"{cluster[0].Endpoint},{closed}");
        await mistyped.CureAsync("endpoint-unchecked", fix =>
        {
            fix.Doctor = doctor;
            return fix.RunAsync();
        });

        await cluster.Members[2].StartAsync("--advertise-client-urls", $"http://{closed}");
        await doctor.CureAsync("member-hidden", async fix =>
        {
            Assert.Equal("error", fix.Finding.Severity);
            await fix.RunAsync();
            await cluster.Members[2].StartAsync();
        });

        await cluster.Members[2].StopAsync();
        ServerPlace elsewhere = ServerPlace.OnLoopback("m2") with { Endpoint = cluster.Places[2].Endpoint };
        await using ServerProcess stray = ServerProcess.Create(cluster.Members[2].Target, elsewhere);
        await stray.StartAsync();
        await File.WriteAllTextAsync(cluster.At("policy.yml"), "anonymous: {watches: 10}\n");
        string[] policy = ["--etcdnet-policy-file", cluster.At("policy.yml")];
        await doctor.CureAsync("member-displaced", async fix =>
        {
            await fix.RunAsync();
            await stray.KillAsync();
            await cluster.Members[2].StartAsync(policy);
        });

        await doctor.CureAsync("policy-missing", async fix =>
        {
            await fix.RunAsync(("FILE", policy[1]));
            await cluster.StartAllAsync(policy);
        });
        await doctor.UntilHealthyAsync();
    }

    [Fact]
    public async Task The_only_member_with_data_is_recovered_instead_of_removed()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = ServerTarget.EtcdNet });
        await cluster.StartAllAsync();
        await cluster.EtcdctlAsync("put key value");
        for (int index = 0; index < 3; index++)
            await (index > 0 ? cluster.Members[index].WipeAsync() : cluster.Members[index].StopAsync());
        await Task.WhenAll(cluster.Members[1].StartAsync(), cluster.Members[2].StartAsync());
        await cluster.Members[0].LaunchAsync();
        var doctor = new DoctorClient("--command-timeout=2s",
            "--endpoints", string.Join(',', cluster.Places.Select(static each => each.Endpoint)));
        await doctor.UntilAsync(static overview => overview.Members.All(static member => member.Error.Length == 0)
            && overview.Findings.Where(static finding => finding.Severity == "error").ToArray()
                is [DoctorFinding { Problem: "split" }]);

        await doctor.CureAsync("split", async fix =>
        {
            await fix.RunAsync();
            Assert.True(File.Exists(fix.At("copy-3.db")));
            await Task.WhenAll(Enumerable.Range(0, 3).Select(index => cluster.Members[index].StopAsync()));
            await EtcdNetCommand.SucceedAsync("recover", "--data-dir", cluster.At("m0"), "--yes");
            await cluster.Members[0].StartAsync();
            fix.Doctor = cluster.Doctor;
        });
        Assert.Contains("value", await EtcdNetCommand.RetryAsync("get", "key", "--endpoints", cluster[0].Endpoint),
            StringComparison.Ordinal);
    }
}
