using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Storage;
using Serilog;

namespace EtcdNet.Core.History;

/// <summary>Logs why a member does not replicate with a peer, and what the operator should do.</summary>
internal sealed class HistoryReporter(TimeProvider time, ILogger log)
{
    private const string Replace =
        "run 'etcdnet member remove', move its data directory away, run 'etcdnet member add', and start it with "
        + RecoveryHints.JoinFlags + ". " + RecoveryHints.WithJoin + ". " + RecoveryHints.WithoutQuorum;

    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(5);

    private readonly ILogger _log = log.ForContext<HistoryReporter>();
    private readonly Dictionary<(ulong Peer, HistoryConflict Kind), long> _logged = [];
    private readonly long _started = time.GetTimestamp();

    public void ReportIdentity(HistoryRecord record) =>
        _log.Information("this member belongs to history {HistoryId:x}", record.HistoryId);

    public void ReportUnconfirmed() => _log.Warning(
        "admitted this new member without confirmation, because the cluster has no quorum without it; if it has run "
        + "before and lost its data, writes that no running member has are lost");

    /// <summary>Logs each problem when it appears, and repeats it twice a minute.</summary>
    public void Report(HistoryAgreement agreement)
    {
        HistoryRecord own = agreement.Record;
        if (own.IsWiped && IsDue(own.MemberId, HistoryConflict.None))
        {
            _log.Error(
                "this member serves no clients, because it started empty although a larger cluster lists it. "
                + "It keeps what clients have written since. To return to that cluster, mount the "
                + "member's volume again, or replace the member: {Replace:l}. To keep this member's data instead, stop "
                + "all members, run 'etcdnet recover' on this one and start it", Replace);
        }
        foreach ((HistoryCard card, HistoryConflict kind) in agreement.Conflicts)
        {
            if (!IsDue(card.Record.MemberId, kind))
                continue;
            ILogger line = _log.ForContext("remote-peer-id", $"{card.Record.MemberId:x}");
            if (own.HistoryId != 0)
                line = line.ForContext("history-id", $"{own.HistoryId:x}");
            if (card.Record.HistoryId != 0)
                line = line.ForContext("remote-peer-history-id", $"{card.Record.HistoryId:x}");
            line.Error("not replicating with a peer: {Reason:l}", Describe(kind, own));
        }
        if (!agreement.Conflicts.Any() && !own.IsAdmitted && time.GetElapsedTime(_started) >= s_patience)
            ReportWaiting(own, agreement.SeesHistory, agreement.MissingProposer);
    }

    private static string Describe(HistoryConflict kind, HistoryRecord own) => kind switch
    {
        HistoryConflict.OtherCluster when own.IsRestored() =>
            "it has the data of a cluster with another ID. Restore this member again with the same --initial-cluster "
            + "and --initial-cluster-token as the other members, or finish restoring them",
        HistoryConflict.OtherCluster =>
            "it has the data of a cluster with another ID. To grow that cluster, stop all new members and empty their "
            + "data directories. Then, one at a time, run 'etcdnet member add --learner' there, start the member with "
            + "the settings that the command prints, and promote it. If the peer's data is a leftover that is not "
            + "needed, empty its data directory instead",
        HistoryConflict.OtherHistory =>
            "the two members belong to different histories, because some members were restored, recovered or started "
            + "empty without the others. Both keep their data. Decide which history is the right one, and follow "
            + "\"Members belong to different histories\" in docs/operations/recovery.md",
        HistoryConflict.OtherOrigin =>
            "the two members did not start from the same data. Restore the members that differ with the same snapshot "
            + "and options as the others, including --bump-revision. Leave a majority that already serves clients "
            + "as it is",
        HistoryConflict.OwnDataReplaced when own.IsRestored() =>
            "this member was restored from a snapshot, but the peer was not. Restore the other members too; a "
            + "restored majority starts without the rest. To keep the running cluster instead, replace this member: "
            + Replace,
        HistoryConflict.OwnDataReplaced =>
            $"member {own.MemberId:x} has already been bootstrapped, but this data directory is new. Mount the "
            + $"member's volume again, or replace the member: {Replace}",
        HistoryConflict.StartRepeated =>
            $"{(own.IsAdmitted ? "the peer" : "this member")} began its first start with another data directory. It "
            + "is admitted after a few seconds if the cluster has a quorum only with it. Otherwise mount that "
            + $"directory again, or replace the member: {Replace}",
        _ =>
            "the peer has run before, but now has an empty or restored data directory, so it must not vote. Mount "
            + $"its volume again, finish restoring all members, or replace it: {Replace}",
    };

    private void ReportWaiting(HistoryRecord own, bool seesHistory, ulong? missingProposer)
    {
        if ((own.PeersWithData.Count > 0 || seesHistory) && IsDue(0, HistoryConflict.None))
        {
            _log.ForContext("peers-with-data", own.PeersWithData.Select(static id => $"{id:x}").ToArray()).Warning(
                "this new member waits for a majority of the other members to confirm that it has not run before; "
                + "start all other members. It continues without them after a few seconds if it completes a quorum. "
                + "If too many are permanently lost, run 'etcdnet recover' on a member with data, and add this "
                + "member again");
        }
        else if (missingProposer is { } proposer && IsDue(0, HistoryConflict.None))
        {
            _log.ForContext("remote-peer-id", $"{proposer:x}").Warning(
                "this new member waits for the peer that began to bootstrap the cluster with it; start that peer. "
                + "If it is lost and the cluster has never served, empty or restore the waiting members again");
        }
    }

    private bool IsDue(ulong peer, HistoryConflict kind)
    {
        foreach (var old in _logged.Where(entry => time.GetElapsedTime(entry.Value) >= s_interval).ToArray())
            _logged.Remove(old.Key);
        return _logged.TryAdd((peer, kind), time.GetTimestamp());
    }
}
