using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Hosting.Diagnostics;

/// <summary>Checks whether the cluster has a quorum, and how many more failures it tolerates.</summary>
internal static class QuorumChecks
{
    private const string NoQuorum = "Without a quorum, the cluster rejects all writes and linearizable reads.";

    public static List<DoctorFinding> Quorum(ClusterReport report)
    {
        MemberReport[] responding = [.. report.Members.Where(MemberFacts.Responds)];
        if (responding.Length == 0)
            return [NoResponse(report)];
        MemberReport[] voters = Voters(report);
        int up = voters.Count(MemberFacts.Responds);
        int needed = (voters.Length / 2) + 1;
        bool isListed = report.MemberListError is null;
        string count = isListed ? $" {up} of {Wording.Count(voters.Length, "voting member")} responded." : "";
        bool hasLeader = responding.Any(static member => member.HasLeader() == true);
        if (report.HasQuorum ?? (hasLeader && (!isListed || up >= needed)))
        {
            MemberReport? leader = report.Members.FirstOrDefault(
                member => member.Status is { } status && status.Leader == member.Member.ID);
            string state = leader is null ? "The cluster has a leader." : $"The leader is {leader.Name()}.";
            return [Finding.Pass(state + count)];
        }
        if (report.HasQuorum is null && responding.All(static member => member.HasLeader() is null))
            return [Finding.MissingStatus(report)];
        string measured = (hasLeader ? "No majority confirms the leader." : "The cluster has no leader.") + count;
        if (isListed && up >= needed)
        {
            return [Finding.Problem(Finding.Error, measured, NoQuorum,
                "Check that the members can reach each other's peer URLs and that their disks respond. Read the log "
                + $"on the host of {responding[0].Name()}.", ShellCommand.Log(responding[0]))];
        }
        MemberReport[] down = [.. voters.Where(static member => !member.Responds())];
        return [Finding.Problem(Finding.Error, measured + Causes(down), NoQuorum,
            "Start the stopped members on their hosts. If a majority is permanently lost, 'etcdnet recover' (in etcd, "
            + "--force-new-cluster) lets one survivor continue, but loses the writes that only the others had.",
            ShellCommand.Start(responding[0]))];
    }

    public static List<DoctorFinding> FaultTolerance(ClusterReport report)
    {
        if (!report.Members.Any(MemberFacts.Responds))
            return [Finding.Skip("No member responds.")];
        if (report.MemberListError is { } error)
            return [Finding.Skip(Wording.Sentence($"The member list is unknown: {error}"))];
        MemberReport[] voters = Voters(report);
        int needed = (voters.Length / 2) + 1;
        MemberReport[] silent = [.. report.Members.Where(static member => !member.Responds())];
        MemberReport[] hidden = [.. silent.Where(member => IsConnectedToPeer(member, report))];
        // A confirmed read proves that a majority runs, even if the metrics do not say which members form it.
        if (report.HasQuorum == true && voters.Count(voter => voter.Responds() || hidden.Contains(voter)) < needed)
            hidden = [.. silent.Where(static member => !member.IsUnstarted())];
        MemberReport[] down = [.. silent.Except(hidden)];
        int spare = voters.Except(down).Count() - needed;

        List<DoctorFinding> findings = [.. down.Select(member => Down(member, spare, report))];
        if (hidden.Length > 0)
        {
            findings.Add(Finding.Problem(Finding.Warning,
                $"{Wording.Count(hidden.Length, "member")} cannot be reached from here, but the cluster reaches "
                + $"enough members to work.{Causes(hidden)}",
                "The other checks omit these members. Clients that use their advertised URLs may fail too.",
                "Add an address that works from here for each member to --endpoints, or correct the members' "
                + "--advertise-client-urls.", ShellCommand.Etcdctl(report, "member list -w table")));
        }
        MemberReport[] isolated = [.. report.Members.Where(static member => member.HasLeader() == false)];
        if (isolated.Length > 0 && report.Members.Any(static member => member.HasLeader() == true))
        {
            findings.Add(Finding.Problem(Finding.Warning,
                $"Some members have a leader, but these do not: {Wording.Names(isolated)}.",
                "A member without a leader receives no writes and does not count toward the quorum.",
                $"Check the peer connections in the log on the host of {isolated[0].Name()}.",
                ShellCommand.Log(isolated[0])));
        }
        return findings.Count > 0 ? findings : [Size(voters.Length, report)];
    }

    private static DoctorFinding NoResponse(ClusterReport report) => Finding.Problem(Finding.Error,
        "No endpoint responds." + Causes(report.Members),
        "Either the members are down, or the endpoints or TLS flags are wrong.",
        "Check --endpoints, --cacert, --cert and --key. Then check on each host that the server is running.",
        "systemctl status etcdnet etcd");

    private static DoctorFinding Down(MemberReport member, int spare, ClusterReport report)
    {
        string measured = member.IsUnstarted()
            ? $"Member {member.Name()} was added but has never started."
            : Wording.Sentence($"{member.Name()} is unreachable: {member.Error ?? "no response"}");
        string why = spare switch
        {
            _ when member.Member.IsLearner => "A learner does not vote, but cannot be promoted until it catches up.",
            < 0 => "Too few voting members remain for a quorum.",
            0 => "One more failure stops the cluster.",
            _ => $"The cluster tolerates only {Wording.Count(spare, "more failure")}.",
        };
        string severity = spare > 0 || member.Member.IsLearner ? Finding.Warning : Finding.Error;
        // A removal cannot be undone and needs a quorum, so it is never the command to copy.
        string replace = spare < 0
            ? ""
            : $" Only if it is permanently lost, run 'etcdctl member remove {member.HexId()}' and add a replacement. "
                + "A removed member cannot rejoin with its data.";
        return Finding.Problem(severity, measured, why, "Start the member on its host." + replace,
            ShellCommand.Start(report.Members.First(MemberFacts.Responds)));
    }

    private static DoctorFinding Size(int voters, ClusterReport report)
    {
        int tolerated = (voters - 1) / 2;
        string measured = $"With {Wording.Count(voters, "voting member")}, the cluster tolerates "
            + $"{(tolerated == 0 ? "no failure" : Wording.Count(tolerated, "failure"))}.";
        if (tolerated > 0 && voters % 2 == 1)
            return Finding.Pass(measured);
        string why = tolerated == 0
            ? "The cluster is unavailable whenever a member is down. Production clusters need three or five."
            : "An even number of voting members tolerates no more failures than one member fewer.";
        string severity = voters == 2 ? Finding.Warning : Finding.Info;
        return report.Members.FirstOrDefault(static member => member.Member.IsLearner) is { } learner
            ? Finding.Problem(severity, measured, why, $"Promote the learner {learner.Name()}.",
                ShellCommand.Etcdctl(report, $"member promote {learner.HexId()}"))
            : Finding.Problem(severity, measured, why,
                "Add a learner with its own NAME and PEER_URL, start it, then promote it.",
                ShellCommand.Etcdctl(report, "member add NAME --learner --peer-urls PEER_URL"));
    }

    private static bool IsConnectedToPeer(MemberReport member, ClusterReport report) =>
        !member.IsUnstarted() && report.Members.Any(
            peer => peer.HasLeader() == true
                && peer.Metrics?.Value(MetricNames.ActivePeers, "Remote", member.HexId()) > 0);

    private static MemberReport[] Voters(ClusterReport report) =>
        [.. report.Members.Where(static member => !member.Member.IsLearner)];

    private static string Causes(IEnumerable<MemberReport> members) => string.Concat(members.Select(
        static member => Wording.Sentence(
            $" {member.Name()}: {(member.IsUnstarted() ? "never started" : member.Error ?? "no response")}")));
}
