using EtcdNet.Conformance.EtcdCtl;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Tls;

/// <summary>Tests a cluster whose members use mutual TLS.</summary>
public sealed class SecureClusterTests
{
    [Fact]
    public async Task A_revoked_member_is_cut_off_until_it_has_a_new_certificate()
    {
        ServerTarget.RequireEtcdNet();
        using var root = new TestCertificates();
        TimeSpan limit = TimeSpan.FromSeconds(60);
        string list = root.Revoke();
        await using ProcessCluster members = await ProcessCluster.StartAsync(new()
        {
            Targets = [ServerTarget.EtcdNet, ServerTarget.EtcdNet, ServerTarget.EtcdNet],
            Flags = ["--peer-trusted-ca-file", root.Authority, "--peer-crl-file", list],
            Configure = member =>
            {
                (string certificate, string key) = root.Issue(member.Place.Name);
                member.Place = member.Place.WithPeerTls();
                member.Flags.AddRange(["--peer-cert-file", certificate, "--peer-key-file", key]);
            },
        });
        await RunAsync(2, "put", "k", "before");

        root.Revoke(root.At($"{members.Places[2].Name}.pem"));
        await Deadline.UntilAsync(() => Task.FromResult(members.Take(2).All(static member =>
            member.Log.Contains("closed connection with a revoked certificate", StringComparison.Ordinal))), limit);
        await RunAsync(0, "put", "k", "after");
        using var http = new HttpClient { BaseAddress = members[2].ClientUrl };
        await Deadline.UntilAsync(async () => (await http.GetStringAsync(new Uri("metrics", UriKind.Relative)))
            .Contains("\netcd_server_has_leader 0", StringComparison.Ordinal), limit);
        Assert.Equal("k\nbefore\n", await RunAsync(2, "get", "k", "--consistency=s"));

        root.Issue(members.Places[2].Name);
        Assert.Equal("k\nafter\n", await RunAsync(2, "get", "k"));

        Task<string> RunAsync(int member, params string[] arguments) =>
            new EtcdCtlTool(members[member], EtcdCtlPrograms.Newer).RunUntilSuccessAsync(limit, arguments);
    }

    [Fact]
    public async Task Two_members_of_ours_and_one_of_etcd()
    {
        using var root = new TestCertificates("root");
        using var middle = new TestCertificates("middle", root);
        string list = root.Revoke(root.Issue("lost").Certificate);
        await using ProcessCluster members = await ProcessCluster.StartAsync(new()
        {
            Targets = [ServerTarget.EtcdNet, ServerTarget.EtcdNet, ServerTarget.Oracle],
            Flags = ["--peer-trusted-ca-file", root.Authority, "--peer-client-cert-auth", "--peer-crl-file", list],
            Configure = member =>
            {
                (string certificate, string key) = middle.Issue(member.Place.Name);
                member.Place = member.Place.WithPeerTls();
                member.Flags.AddRange(["--peer-cert-file", certificate, "--peer-key-file", key]);
            },
        });
        await EveryMemberHasAsync("before");

        // Rotate all certificates while the members run. The restarted member's connections then use the new ones in
        // both directions.
        foreach (ServerPlace place in members.Places)
            middle.Issue(place.Name);
        await members[0].TerminateAsync();
        await members[0].StartAsync();
        await EveryMemberHasAsync("after");

        async Task EveryMemberHasAsync(string value)
        {
            for (int i = 0; i < members.Count; i++)
            {
                await new EtcdCtlTool(members[i], EtcdCtlPrograms.Newer).RunUntilSuccessAsync(TimeSpan.FromSeconds(30), "put", $"k{i}", value);
                foreach (ServerProcess member in members)
                    Assert.Equal($"k{i}\n{value}\n", await new EtcdCtlTool(member, EtcdCtlPrograms.Newer).RunUntilSuccessAsync(TimeSpan.FromSeconds(30), "get", $"k{i}"));
            }
        }
    }
}
