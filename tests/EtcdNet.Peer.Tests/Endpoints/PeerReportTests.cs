using System.Net;
using System.Text;
using System.Text.Json;
using EtcdNet.Peer.Tests.Support;
using EtcdNet.Peer.Transport;
using EtcdNet.Peer.Wire;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Peer.Tests.Endpoints;

/// <summary>The reports that members exchange for an overview.</summary>
public sealed class PeerReportTests
{
    private static readonly PeerReport s_report = new(
        new StatusResponse { Header = new ResponseHeader { MemberId = 2 }, Leader = 1 }, "up{a=\"b\"} 1\n", "1.2.3",
        RequiresClientCertificate: true);

    [Fact]
    public async Task A_member_receives_the_report_and_measures_the_clock()
    {
        await using TestPeer asker = await TestPeer.StartAsync(1);
        await using TestPeer peer = await TestPeer.StartAsync(2, report: () => Task.FromResult(s_report));

        PeerObservation seen = await ObserveAsync(asker, peer);

        Assert.True(seen.IsReachable);
        Assert.Null(seen.Error);
        Assert.Equal(s_report, seen.Report);
        Assert.NotNull(seen.ClockOffset);
    }

    [Fact]
    public void A_replica_reports_its_role_and_its_applied_index()
    {
        PeerReport replica = s_report with { IsReplica = true, Status = new(s_report.Status) { RaftAppliedIndex = 9 } };
        using var bytes = new MemoryStream();
        using (var writer = new Utf8JsonWriter(bytes))
            replica.WriteTo(writer);

        Assert.Equal(replica, PeerReport.Parse(bytes.ToArray()));
    }

    [Fact]
    public async Task A_member_without_the_route_is_reachable_and_has_a_version()
    {
        await using TestPeer asker = await TestPeer.StartAsync(1);
        await using TestPeer peer = await TestPeer.StartAsync(2);

        PeerObservation seen = await ObserveAsync(asker, peer);

        Assert.True(seen.IsReachable);
        Assert.Null(seen.Report);
        Assert.Equal("test", seen.EtcdNetVersion);
        Assert.Contains("etcdnet status", seen.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_peer_is_asked_for_its_EtcdNet_version()
    {
        await using TestPeer asker = await TestPeer.StartAsync(1);
        await using TestPeer peer = await TestPeer.StartAsync(2);
        asker.Knows(peer);
        peer.Knows(asker);

        Assert.Equal("test", await new PeerClient(asker.Transport).AskEtcdNetVersionAsync(2, CancellationToken.None));
    }

    [Fact]
    public async Task A_request_that_the_named_member_did_not_send_is_rejected()
    {
        await using TestPeer named = await TestPeer.StartAsync(1);
        await using TestPeer peer = await TestPeer.StartAsync(2, report: () => Task.FromResult(s_report));
        named.Knows(peer);
        peer.Knows(named);
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { BaseAddress = peer.Url };
        var path = new Uri(PeerReport.Path, UriKind.Relative);

        using HttpResponseMessage withoutCluster = await http.GetAsync(path);
        http.DefaultRequestHeaders.Add(PeerHeaders.ClusterId, PeerHeaders.Hex(TestPeer.ClusterId));
        http.DefaultRequestHeaders.Add(PeerHeaders.From, PeerHeaders.Hex(named.Id));
        http.DefaultRequestHeaders.Add(PeerHeaders.Nonce, new string('0', PendingRequests.NonceLength));
        using HttpResponseMessage unconfirmed = await http.GetAsync(path);

        Assert.Equal(HttpStatusCode.PreconditionFailed, withoutCluster.StatusCode);
        Assert.Equal(HttpStatusCode.Forbidden, unconfirmed.StatusCode);
    }

    [Theory]
    [InlineData("")]
    [InlineData("[]")]
    [InlineData("{}")]
    [InlineData("""{"status":"?"}""")]
    [InlineData("""{"status":"/w=="}""")]
    [InlineData("""{"status":"","metrics":"","etcdnet":"","requiresClientCertificate":true}""")]
    public void A_malformed_report_is_rejected(string json) =>
        Assert.Null(PeerReport.Parse(Encoding.UTF8.GetBytes(json)));

    private static Task<PeerObservation> ObserveAsync(TestPeer asker, TestPeer peer)
    {
        asker.Knows(peer);
        peer.Knows(asker);
        return new PeerReportClient(asker.Transport).ObserveAsync(peer.Id, Deadline.Limit, CancellationToken.None);
    }
}
