using EtcdNet.Core.Membership;
using EtcdNet.Core.Tests.Backups;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Testing;

namespace EtcdNet.Core.Tests.Membership;

public sealed class OldPeerMonitorTests
{
    private const string TooOld = "too old";

    private readonly RecordedLog _log = new();
    private readonly ManualTimeProvider _time = new();
    private readonly Peer _peer = new();
    private readonly OldPeerMonitor _monitor;

    public OldPeerMonitorTests()
    {
        var members = new MembershipStore();
        members.Restore([new Member { Id = 1 }, new Member { Id = 0xb2, PeerUrls = ["http://127.0.0.1:2"] }], []);
        _monitor = new OldPeerMonitor(1, members, () => _peer, _time, _log.Logger);
    }

    [Theory]
    [InlineData("0.1.0")]
    [InlineData("0.2.0")]
    [InlineData("0.4.0")]
    public async Task An_old_peer_is_named_as_soon_as_it_responds(string release)
    {
        await CheckAsync(null);
        await CheckAsync(release);

        Assert.StartsWith(
            $"member b2 (http://127.0.0.1:2) runs EtcdNet {release}, which is too old to share a cluster with this "
            + "member; upgrade it to 0.5.0 or later",
            Assert.Single(_log.Containing(TooOld)), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("0.5.0")]
    [InlineData("0.5.0-rc.1")]
    [InlineData("0.10.0")]
    [InlineData("1.0.0")]
    [InlineData("")]
    [InlineData(null)]
    public async Task A_newer_release_etcd_and_a_silent_peer_are_not_reported(string? release)
    {
        await CheckAsync(release);

        Assert.Empty(_log.Containing(TooOld));
    }

    [Fact]
    public async Task The_report_is_repeated_once_a_minute_until_the_peer_is_upgraded()
    {
        await CheckAsync("0.4.0");
        _time.Advance(TimeSpan.FromSeconds(59));
        await CheckAsync("0.4.0");
        Assert.Single(_log.Containing(TooOld));

        _time.Advance(TimeSpan.FromSeconds(1));
        await CheckAsync("0.4.0");
        _time.Advance(TimeSpan.FromMinutes(1));
        await CheckAsync("0.5.0");
        Assert.Collection(_log.Containing(TooOld), Assert.NotEmpty, Assert.NotEmpty);
    }

    private Task CheckAsync(string? release)
    {
        _peer.Release = release;
        return _monitor.CheckAsync(CancellationToken.None);
    }

    private sealed class Peer : SilentClient
    {
        public string? Release { get; set; }

        public override ValueTask<string?> AskEtcdNetVersionAsync(ulong member, CancellationToken cancellation) =>
            new(Release);
    }
}
