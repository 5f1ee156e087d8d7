using EtcdNet.Conformance.EtcdCtl;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Tls;

/// <summary>Tests a cluster whose members use mutual TLS.</summary>
public sealed class SecureClusterTests
{
    [Fact]
    public async Task Two_members_of_ours_and_one_of_etcd()
    {
        using var root = new TestCertificates("root");
        using var middle = new TestCertificates("middle", root);
        ServerPlace[] places = [.. new[] { "m0", "m1", "m2" }.Select(static name => ServerPlace.OnLoopback(name)).Select(static place => place with { PeerUrl = place.PeerUrl.Replace("http:", "https:", StringComparison.Ordinal) })];
        string cluster = string.Join(',', places.Select(static place => $"{place.Name}={place.PeerUrl}"));
        string list = root.Revoke(root.Issue("lost").Certificate);
        ServerTarget[] targets = [ServerTarget.EtcdNet, ServerTarget.EtcdNet, ServerTarget.Oracle];
        await using ServerGroup members = await ServerGroup.StartAsync(places.Select((place, i) =>
        {
            (string certificate, string key) = middle.Issue(place.Name);
            return ServerProcess.Create(
                targets[i], place with { InitialCluster = cluster }, null,
                "--peer-cert-file", certificate, "--peer-key-file", key, "--peer-trusted-ca-file", root.Authority, "--peer-client-cert-auth", "--peer-crl-file", list);
        }).ToArray());
        await EveryMemberHasAsync("before");

        // Rotate all certificates while the members run. The restarted member's connections then use the new ones in
        // both directions.
        foreach (ServerPlace place in places)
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
