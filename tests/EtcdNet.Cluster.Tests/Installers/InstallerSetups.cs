using System.Security.Cryptography.X509Certificates;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Installers;

/// <summary>Gives members the settings and the kinds of certificates that installers create.</summary>
internal static class InstallerSetups
{
    private static readonly CertificateWishes s_both =
        new() { Purposes = [CertificateWishes.Server, CertificateWishes.Client], Names = ["localhost", "127.0.0.1"] };

    /// <summary>Configures and starts the members of a cluster with TLS, and enables authentication.</summary>
    public static async Task StartAsync(ProcessCluster cluster, string installer)
    {
        foreach (ClusterMember member in cluster.Members)
            await ConfigureAsync(cluster, member, installer);
        await cluster.StartAllAsync();
        await cluster.HealthyAsync();
        await cluster.EnableAuthenticationAsync();
        if (installer == nameof(Pigsty))
            cluster.Security.Root.Login = new() { Name = "root", Password = ClusterSecurity.Password };
    }

    /// <summary>Replaces the TLS flags of a member.</summary>
    public static async Task ConfigureAsync(ProcessCluster cluster, ClusterMember member, string installer)
    {
        TestCertificates ca = cluster.Security.Authority;
        string[] flags = installer switch
        {
            nameof(Kubeadm) => Kubeadm(ca, member),
            nameof(Pigsty) => Pigsty(cluster, member),
            nameof(InitAsync) => await InitAsync(cluster, member),
            nameof(Shared) => Shared(ca),
            nameof(Unrelated) => Unrelated(ca),
            nameof(Separate) => Separate(ca),
            _ => throw new ArgumentOutOfRangeException(nameof(installer)),
        };
        member.Flags.Clear();
        member.Flags.AddRange(flags);
    }

    /// <summary>One CA, and a certificate for each port that has the member's name.</summary>
    public static string[] Kubeadm(TestCertificates ca, ClusterMember member)
    {
        CertificateWishes named = s_both with { CommonName = member.Place.Name };
        return
        [
            .. Flags(ca, ca.Issue($"{member}-server", named), ca.Issue($"{member}-peer", named)),
            "--snapshot-count=10000", "--experimental-initial-corrupt-check=true",
            "--experimental-watch-progress-notify-interval=5s",
            $"--listen-metrics-urls=http://127.0.0.1:{FreePorts.Take(1)[0]}",
        ];
    }

    /// <summary>One CA, one certificate for both ports, and no client-cert-auth, so users log in.</summary>
    public static string[] Pigsty(ProcessCluster cluster, ClusterMember member)
    {
        TestCertificates ca = cluster.Security.Authority;
        ServerPlace place = member.Place;
        (string certificate, string key) =
            ca.Issue(place.Name, new() { Names = ["127.0.0.1", "localhost", place.Name] });
        string section =
            $"\n  cert-file: \"{certificate}\"\n  key-file: \"{key}\"\n  trusted-ca-file: \"{ca.Authority}\"";
        File.WriteAllText(cluster.At($"{member}.conf"), $"""
            name: {place.Name}
            data-dir: {member.DataDirectory}
            initial-cluster-token: "etcd"
            initial-cluster-state: "new"
            initial-cluster: "{place.InitialCluster}"
            initial-advertise-peer-urls: "{place.PeerUrl}"
            listen-peer-urls: "{place.PeerUrl}"
            listen-client-urls: "https://{place.Endpoint}"
            advertise-client-urls: "https://{place.Endpoint}"
            election-timeout: 1000
            heartbeat-interval: 100
            quota-backend-bytes: 8589934592
            auto-compaction-mode: periodic
            auto-compaction-retention: "24h"
            bcrypt-cost: 4
            client-transport-security:{section}
            peer-transport-security:{section}
            """);
        return ["--config-file", cluster.At($"{member}.conf")];
    }

    /// <summary>The files from the member's <c>init</c>, with the test's addresses and its clients' CA.</summary>
    public static async Task<string[]> InitAsync(ProcessCluster cluster, ClusterMember member)
    {
        string folder = cluster.At("cluster"), file = Path.Combine(folder, $"{member}", "etcdnet.yml");
        if (!Directory.Exists(folder))
        {
            // init wants a host for each member, and every certificate is also valid for 127.0.0.1.
            IEnumerable<string> hosts = cluster.Members.Select(static one => $"{one}={HostOf(one)},127.0.0.1");
            CommandResult result = await Command.RunAsync(
                member.Target.Binary, ["init", .. hosts, "--output", folder, "--install-dir", folder]);
            Assert.True(result.ExitCode == 0, result.Error);
        }

        string text = await File.ReadAllTextAsync(file);
        foreach (ClusterMember one in cluster.Members)
        {
            text = text.Replace($"https://{HostOf(one)}:2380", one.Place.PeerUrl)
                .Replace($"{HostOf(one)}:2379", one.Place.Endpoint);
        }

        await File.WriteAllTextAsync(file, text);
        string trusted = Path.Combine(folder, $"{member}", "ca.crt");
        cluster.Security.Root.CertificateChainPolicy!.CustomTrustStore
            .Add(X509CertificateLoader.LoadCertificateFromFile(trusted));
        await File.AppendAllTextAsync(trusted, $"\n{cluster.Security.Authority.Certificate.ExportCertificatePem()}\n");
        return ["--config-file", file];

        static string HostOf(ClusterMember one) => $"127.0.0.{one.Number + 2}";
    }

    /// <summary>The same certificate, without a common name, on all members.</summary>
    public static string[] Shared(TestCertificates ca)
    {
        (string, string) files = File.Exists(ca.At("shared.pem"))
            ? (ca.At("shared.pem"), ca.At("shared.key"))
            : ca.Issue("shared", s_both with { Subject = new("O=members") });
        return Flags(ca, files, files);
    }

    /// <summary>A certificate whose name says nothing about the member.</summary>
    public static string[] Unrelated(TestCertificates ca)
    {
        (string, string) files = ca.Issue($"{Guid.NewGuid():N}", s_both);
        return Flags(ca, files, files);
    }

    /// <summary>A second peer certificate for outgoing connections, which looks like that of any client.</summary>
    public static string[] Separate(TestCertificates ca)
    {
        (string certificate, string key) =
            ca.Issue($"{Guid.NewGuid():N}", new() { Purposes = [CertificateWishes.Client], Names = [] });
        return [.. Unrelated(ca), "--peer-client-cert-file", certificate, "--peer-client-key-file", key];
    }

    private static string[] Flags(
        TestCertificates ca, (string Certificate, string Key) clients, (string Certificate, string Key) peers) =>
    [
        "--cert-file", clients.Certificate, "--key-file", clients.Key, "--trusted-ca-file", ca.Authority,
        "--peer-cert-file", peers.Certificate, "--peer-key-file", peers.Key, "--peer-trusted-ca-file", ca.Authority,
        "--client-cert-auth=true", "--peer-client-cert-auth=true",
    ];
}
