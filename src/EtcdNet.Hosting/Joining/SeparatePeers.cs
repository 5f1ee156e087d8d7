using EtcdNet.Core.History;
using EtcdNet.Core.Logging;
using EtcdNet.Operations.Joining;
using EtcdNet.Protocol.Etcdnetpb;
using Serilog;

namespace EtcdNet.Hosting.Joining;

/// <summary>Logs and counts the peers whose recent join cards showed another cluster or history. Thread-safe.</summary>
internal sealed class SeparatePeers(TimeProvider time, ILogger log)
{
    private const int PeersMax = 64;
    private static readonly TimeSpan s_lifetime = TimeSpan.FromSeconds(45);

    private readonly Dictionary<string, long> _lastSeen = [];
    private ulong _concurrent;

    public void Notice(JoinCard own, JoinCard peer)
    {
        string url = peer.PeerUrls[0];
        lock (_lastSeen)
        {
            bool wasSeparate = _lastSeen.Remove(url);
            if (!IdentityRules.AreSeparate(own, peer) || _lastSeen.Count >= PeersMax)
                return;
            _lastSeen[url] = time.GetTimestamp();
            if (IdentityRules.Serves(own) && IdentityRules.Serves(peer))
                _concurrent = peer.Member.Record.HistoryId;
            if (wasSeparate)
                return;
        }
        log.With(("peer-url", url)).Error("a peer has the data of another cluster or history; decide which data to "
            + "keep, and restart the members that have the other with empty data directories");
    }

    /// <summary>Passes the findings on to the member's history.</summary>
    public Task ReportAsync(MemberHistory history, CancellationToken cancellation)
    {
        lock (_lastSeen)
        {
            foreach (var old in _lastSeen.Where(entry => time.GetElapsedTime(entry.Value) > s_lifetime).ToArray())
                _lastSeen.Remove(old.Key);
            history.JoinConflicts = _lastSeen.Count;
        }
        return Interlocked.Exchange(ref _concurrent, 0) is > 0 and var id
            ? history.AddConcurrentAsync(id, cancellation)
            : Task.CompletedTask;
    }
}
