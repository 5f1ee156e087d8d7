using System.Text;
using System.Text.Json;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Peer.Wire;

namespace EtcdNet.Peer.Tests.Wire;

/// <summary>Tests the peer port's documents against what etcd and other releases send.</summary>
public sealed class PeerJsonTests
{
    [Theory]
    [InlineData("""{"etcdserver":"3.5.30","etcdcluster":"3.5.0"}""", V2Support.Etcd)]
    [InlineData("""{"etcdserver":"3.6.14","etcdcluster":"3.6.0","storage":"3.6.0"}""", V2Support.Unsupported)]
    [InlineData("""{"etcdserver":"3.5.30","etcdnet":"0.1.0"}""", V2Support.Unsupported)]
    [InlineData("""{"etcdserver":"3.6.14","etcdnet":"0.4.0","etcdnetV2":2}""", (V2Support)2)]
    [InlineData("""{"etcdserver":"3.5.30","etcdnetV2":99}""", V2Support.Unsupported)]
    public void A_version_shows_the_support_of_v2(string json, V2Support expected) =>
        Assert.Equal(expected, JsonSerializer.Deserialize(json, PeerJson.Default.PeerVersion)!.SupportOfV2());

    [Fact]
    public void A_hash_counts_only_for_the_revision_that_was_asked()
    {
        const string Json = """{"header":{"revision":9},"hash":4294967295,"compact_revision":-1,"hash_revision":5}""";
        HashAnswer answer = JsonSerializer.Deserialize(Json, PeerJson.Default.HashAnswer)!;

        Assert.Equal(Json, JsonSerializer.Serialize(answer, PeerJson.Default.HashAnswer));
        Assert.Equal(new MemberHash(uint.MaxValue, -1, 9), answer.For(5));
        Assert.Equal(answer.For(5), answer.For(0));
        Assert.Equal(answer.For(5), (answer with { HashRevision = null }).For(6));
        Assert.Null(answer.For(6));
        Assert.Null((answer with { Header = null }).For(5));
    }

    [Fact]
    public void The_clock_of_etcd_has_nanoseconds_and_a_zone() => Assert.Equal(
        new DateTimeOffset(2026, 11, 21, 2, 3, 57, TimeSpan.Zero).AddTicks(3392614),
        JsonSerializer.Deserialize(
            """{"OK":true,"Now":"2026-11-21T03:03:57.339261475+01:00"}""", PeerJson.Default.ProbeAnswer)!.Now);

    [Fact]
    public void The_field_names_of_a_report_are_stable()
    {
        const string Json = """
            {"status":"CgA=","metrics":"m","etcdnet":"v","requiresClientCertificate":true,
            "replicaAppliedIndex":9,"spaceShortage":"s","servesV2":false,"authEnabled":true,"settings":""}
            """;
        var expected = new PeerReport(new() { Header = new(), RaftAppliedIndex = 9 }, "m", "v", true)
        {
            IsReplica = true,
            SpaceShortage = "s",
            ServesV2 = false,
            IsAuthEnabled = true,
            Settings = new(),
        };

        Assert.Equal(expected, PeerReport.Parse(Encoding.UTF8.GetBytes(Json)));
        PeerReport.Body body = JsonSerializer.Deserialize(Json, PeerJson.Default.Body)!;
        Assert.Equal(Json.ReplaceLineEndings(""), JsonSerializer.Serialize(body, PeerJson.Default.Body));
    }
}
