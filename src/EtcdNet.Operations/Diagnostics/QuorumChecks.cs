using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>Checks whether the cluster has a quorum, and how many more failures it tolerates.</summary>
internal static class QuorumChecks
{
    private const string NoQuorum = "Without a quorum, the cluster rejects all writes and linearizable reads.";

    /// <param name="report">The cluster.</param>
    /// <param name="isSplit">Whether the members belong to different histories, which another finding reports.</param>
    public static List<DoctorFinding> Quorum(ClusterReport report, bool isSplit)
    {
        MemberReport[] responding = [.. report.Members.Where(MemberFacts.Responds)];
        if (responding.Length == 0 && report.Waiting.Count > 0)
            return [Finding.Skip("No endpoint has joined a cluster." + Causes(report.Members.Except(report.Waiting)))];
        if (responding.Length == 0)
            return [NoResponse(report)];
        MemberReport[] voters = Voters(report);
        int up = voters.Count(MemberFacts.Responds);
        int needed = (voters.Length / 2) + 1;
        bool isListed = report.MemberListError is null;
        string count = isListed ? $" {up} of {Wording.Count(voters.Length, "voting member")} responded." : "";
        bool hasLeader = responding.Any(static member => member.HasLeader() == true);
        // A read needs no disk, so it can succeed although no write does.
        bool isStalled = isListed && voters.Count(static voter => !voter.IsStalled()) < needed;
        if (!isStalled && (report.HasQuorum ?? (hasLeader && (!isListed || up >= needed))))
        {
            MemberReport? leader = report.Members.FirstOrDefault(
                member => member.Status is { } status && status.Leader == member.Member.ID);
            string state = leader is null ? "The cluster has a leader." : $"The leader is {leader.Name()}.";
            return [report.HasQuorum is null && responding.Any(static member => member.ReadError is not null)
                ? Finding.Skip($"{state} No read could confirm its quorum.")
                : Finding.Pass(state + count)];
        }
        if (report.HasQuorum is null && responding.All(static member => member.HasLeader() is null))
            return [Finding.MissingStatus(report)];
        // One stalled member says nothing about the others, and the advice below could lose data.
        if (!isListed && hasLeader)
            return [Finding.Skip("A leader is known, but the other members are not. Add their URLs to --endpoints.")];
        string measured = (!hasLeader ? "The cluster has no leader."
            : isStalled ? "Too many members are stalled." : "No majority confirms the leader.") + count;
        if (isSplit)
            return [Finding.Skip($"{measured} {Finding.SplitFirst}")];
        return [NoMajority(report, measured)];
    }

    /// <summary>Explains a missing quorum in a cluster whose members have one history.</summary>
    private static DoctorFinding NoMajority(ClusterReport report, string measured)
    {
        MemberReport[] voters = Voters(report), down = [.. voters.Where(static member => !member.Responds())];
        MemberReport responding = report.Members.First(MemberFacts.Responds);
        bool isListed = report.MemberListError is null;
        bool isMajorityUp = isListed && 2 * down.Length < voters.Length;
        // A member publishes its client URLs through the log, so without any, the cluster has never had a quorum.
        if (isListed && voters.All(static voter => voter.Member.ClientURLs.Count == 0)
            && !down.Any(HasRejectedCertificate)
            && (!isMajorityUp || (down.Length > 0 && JoinCheck.IsEnabled(report))))
        {
            return Finding.Problem("cluster-not-begun", Finding.Error, measured, NoQuorum,
                $"The cluster has not begun yet. Start {Wording.Names(down)}. After a restore, first restore each "
                + "member in the same way. With --etcdnet-join, the cluster needs all members to begin. If they are "
                + "running, check that they can reach each other's peer URLs.", ShellCommand.Log(report, responding));
        }
        if (isMajorityUp)
        {
            return Finding.Problem("no-quorum", Finding.Error, measured, NoQuorum,
                "Check that the members can reach each other's peer URLs and that their disks respond. Read the log "
                + $"on the host of {responding.Name()}.", ShellCommand.Log(report, responding));
        }
        if (down.Any(HasRejectedCertificate))
            return Rejected(Finding.Error, measured + Causes(down), NoQuorum, report);
        bool isStopped = down.Length == 0 || down.Any(static member => !member.IsWaiting);
        return Finding.Problem("majority-down", Finding.Error, measured + Causes(down), NoQuorum,
            (isStopped
                ? "Start the stopped members on their hosts."
                : "Waiting members cannot join without a quorum. First check that each has its own volume and URLs.")
            + " If a majority is permanently lost, 'etcdnet recover' (in etcd, "
            + "--force-new-cluster) lets one survivor continue, but loses the writes that only the others had.",
            isStopped
                ? ShellCommand.Service(report, "start", down.FirstOrDefault(responding))
                : "etcdnet recover --help");
    }

    /// <inheritdoc cref="Quorum"/>
    public static List<DoctorFinding> FaultTolerance(ClusterReport report, bool isSplit)
    {
        if (!report.Members.Any(MemberFacts.Responds))
            return [Finding.Skip("No member responds.")];
        if (report.MemberListError is { } error)
            return [Finding.Skip(Wording.Sentence($"The member list is unknown: {error}"))];
        MemberReport[] members = [.. report.Members.Where(member => !member.IsReplica(report))];
        MemberReport[] voters = Voters(report), hidden = [.. Hidden(report).Intersect(members)];
        int spare = Spare(report);
        // A member that is kept out of its cluster runs, although it may look displaced or unstarted.
        List<DoctorFinding> findings =
        [
            .. members.Except(hidden).Except(report.Waiting)
                .Where(member => !member.Responds() && !(isSplit && (member.IsDisplaced || member.IsUnstarted())))
                .Select(member => Down(member, spare, isSplit, report)),
        ];
        if (isSplit)
            return findings.Count > 0 ? findings : [Finding.Skip(Finding.SplitFirst)];
        if (hidden.Length > 0)
        {
            bool isEssential = !report.IsFromPeerPorts && hidden.Intersect(voters).Any();
            findings.Add(Finding.Problem("member-hidden", isEssential ? Finding.Error : Finding.Warning,
                $"{Wording.Count(hidden.Length, "member")} cannot be reached from here, but the cluster reaches "
                + $"enough members to work.{Causes(hidden)}",
                "These members were not checked, so the fault tolerance is unknown. Their clients may fail too.",
                "Add an address that works from here for each member to --endpoints, or correct the members' "
                + "--advertise-client-urls. If only some members fail the certificate check, reinstall their files.",
                ShellCommand.Etcdnet(report, "member list --consistency s -w table")));
        }
        MemberReport[] isolated = [.. members.Where(static m => m.HasLeader() == false && !m.IsStalled())];
        if (isolated.Length > 0 && report.Members.Any(static member => member.HasLeader() == true))
        {
            bool isLastSpare = spare <= 0 && isolated.Intersect(voters).Any();
            findings.Add(Finding.Problem("member-isolated", isLastSpare ? Finding.Error : Finding.Warning,
                $"Some members have a leader, but these do not: {Wording.Names(isolated)}.",
                "A member without a leader receives no writes and does not count toward the quorum.",
                $"Check the peer connections in the log on the host of {isolated[0].Name()}.",
                ShellCommand.Log(report, isolated[0])));
        }
        if (findings.Count > 0)
            return findings;
        if (spare < (voters.Length - 1) / 2)
            return [Reduced(voters, spare, report)];
        if (!LinkChecks.AreKnown(report) || voters.Any(static voter => voter.Status is null))
            return [Finding.Skip("The progress or the peer connections of some voting members are unknown.")];
        return [Size(voters.Length, report)];
    }

    /// <summary>Returns how many more voters may fail or restart; negative without a quorum.</summary>
    public static int Spare(ClusterReport report) => Reliable(report).Count - ((Voters(report).Length / 2) + 1);

    /// <summary>Returns voters that keep up and all have sound links to each other, so any majority will do.</summary>
    public static List<MemberReport> Reliable(ClusterReport report)
    {
        MemberReport[] hidden = Hidden(report);
        List<MemberReport> reliable =
        [
            .. Voters(report).Where(voter => hidden.Contains(voter) || (voter.Responds() && voter.HasLeader() != false
                && !voter.IsStalled() && !voter.IsDiverged() && !ProgressChecks.IsBehind(voter, report))),
        ];
        while (reliable.MaxBy(BadLinks) is { } worst && BadLinks(worst) > 0)
            reliable.Remove(worst);
        return reliable;

        int BadLinks(MemberReport voter) =>
            reliable.Count(other => !ReferenceEquals(voter, other) && !LinkChecks.IsSound(voter, other));
    }

    /// <summary>Returns the members that do not respond to the observer, but seem to work.</summary>
    private static MemberReport[] Hidden(ClusterReport report)
    {
        MemberReport[] voters = Voters(report);
        MemberReport[] silent = [.. report.Members.Where(static member => !member.Responds() && !member.IsWaiting)];
        MemberReport[] hidden = [.. silent.Where(member => IsConnectedToPeer(member, report))];
        // A confirmed read proves that a majority runs, even if the metrics do not say which members form it.
        return report.HasQuorum == true && voters.Count(v => v.Responds() || hidden.Contains(v)) <= voters.Length / 2
            ? [.. silent.Where(static member => !member.IsUnstarted())]
            : hidden;
    }

    private static DoctorFinding NoResponse(ClusterReport report) => Finding.Problem("no-response", Finding.Error,
        "No endpoint responds." + Causes(report.Members),
        "Either the members are down, or the endpoints or TLS flags are wrong.",
        "Check --endpoints, --cacert, --cert and --key. Then check on each host that the server is running.",
        command: "");

    private static DoctorFinding Down(MemberReport member, int spare, bool isSplit, ClusterReport report)
    {
        string measured = member.IsUnstarted()
            ? $"Member {member.Name()} was added but has never started."
            : Wording.Sentence($"{member.Name()} is unreachable: {member.Error ?? "no response"}");
        string why = member.Member.IsLearner
            ? "A learner does not vote, but cannot be promoted until it catches up."
            : Consequence(spare);
        string severity = spare > 0 || member.Member.IsLearner ? Finding.Warning : Finding.Error;
        if (member.IsDisplaced)
        {
            return Finding.Problem("member-displaced", severity, measured, why,
                "A server runs at its URL, but not as this member. Read the log on its host: if it started without its "
                + "data, stop it and correct --data-dir or mount the volume. If the URL is only wrong from here, add a "
                + "working one to --endpoints.", ShellCommand.Log(report, member));
        }
        if (HasRejectedCertificate(member))
            return Rejected(severity, measured, why, report);
        // A removal cannot be undone and needs a quorum, so it is never the command to copy. If the histories differ,
        // this member may be the only one with the right data.
        string replace = spare < 0 || isSplit ? ""
            : JoinCheck.IsEnabled(report) ? " If its data is lost, start it empty with --etcdnet-join to replace it."
            : $" Only if it is permanently lost, run 'etcdnet member remove {member.HexId()}' and add a replacement. "
                + "A removed member cannot rejoin with its data.";
        string how = member.IsUnstarted() && !JoinCheck.IsEnabled(report)
            ? " If it was added with 'member add', it needs the printed settings and an empty data directory."
            : "";
        return member.IsUnstarted() || member.Error?.Contains("refused", StringComparison.Ordinal) == true
            ? Finding.Problem("member-down", severity, measured, why,
                $"Start the member on its host.{how} If it exits or already runs, its log says why it cannot join."
                + replace,
                ShellCommand.Service(report, "start", member))
            : Finding.Problem("member-silent", severity, measured, why,
                "Check its host and the network. If the process is stopped or hangs, restart it." + replace,
                ShellCommand.Service(report, "restart", member));
    }

    private static DoctorFinding Rejected(string severity, string measured, string why, ClusterReport report) =>
        Finding.Problem("certificate-rejected", severity, measured, why,
            "A member that presents a certificate is running. Do not restart it, because it might not rejoin. Check "
            + "the clocks and --cacert, and renew or reinstall its certificates, which needs no restart. Then check "
            + "again.", ShellCommand.Etcdnet(report, "doctor --skip-hash"));

    private static DoctorFinding Reduced(MemberReport[] voters, int spare, ClusterReport report) =>
        Finding.Problem("tolerance-reduced", Finding.Warning,
            $"Only {Reliable(report).Count} of {voters.Length} voting members keep up and have sound links to each "
            + "other.", spare < 0 && report.HasQuorum == true ? Consequence(0) : Consequence(spare),
            "Do not stop or restart a healthy member. Resolve the other findings first, then check again.",
            ShellCommand.Etcdnet(report, "doctor --skip-hash"));

    private static string Consequence(int spare) => spare switch
    {
        < 0 => "Too few voting members remain for a quorum.",
        0 => "One more failure can stop the cluster.",
        _ => $"The cluster tolerates only {Wording.Count(spare, "more failure")}.",
    };

    private static DoctorFinding Size(int voters, ClusterReport report)
    {
        int tolerated = (voters - 1) / 2;
        string measured = $"With {Wording.Count(voters, "voting member")}, the cluster tolerates "
            + $"{(tolerated == 0 ? "no failure" : Wording.Count(tolerated, "failure"))}.";
        if (tolerated > 0 && voters % 2 == 1)
            return Finding.Pass(measured + LinkChecks.Untested(report));
        string why = tolerated == 0
            ? "The cluster is unavailable whenever a member is down. Production clusters need three or five."
            : "An even number of voting members tolerates no more failures than one member fewer.";
        string severity = voters == 2 ? Finding.Warning : Finding.Info;
        if (JoinCheck.IsEnabled(report))
        {
            return Finding.Problem("voter-to-join", severity, measured, why,
                "Start another member with --etcdnet-join, unless one is joining. It becomes a voter by itself.",
                ShellCommand.Etcdnet(report, "status"));
        }
        return report.Members.FirstOrDefault(m => m.Member.IsLearner && !m.IsReplica(report)) is { } learner
            ? Finding.Problem("voter-to-promote", severity, measured, why, $"Promote the learner {learner.Name()}.",
                ShellCommand.Etcdnet(report, $"member promote {learner.HexId()}"))
            : Finding.Problem("voter-to-add", severity, measured, why,
                "Add a learner with its own NAME and PEER_URL, start it, then promote it.",
                ShellCommand.Etcdnet(report, "member add NAME --learner --peer-urls PEER_URL"));
    }

    // The connections of a frozen process stay open, so they prove nothing about a member that fails to respond.
    private static bool IsConnectedToPeer(MemberReport member, ClusterReport report) =>
        !member.IsUnstarted() && member.Error?.StartsWith("no response", StringComparison.Ordinal) != true
        && report.Members.Any(peer => peer.HasLeader() == true && LinkChecks.Reaches(peer, member));

    // A restarted member may not listen for clients yet, so its peer port counts too.
    private static bool HasRejectedCertificate(MemberReport member) => member.PeerCertificate is { IsExpired: true }
        || member.Error?.Contains("x509:", StringComparison.Ordinal) == true;

    private static MemberReport[] Voters(ClusterReport report) =>
        [.. report.Members.Where(static member => !member.Member.IsLearner)];

    private static string Causes(IEnumerable<MemberReport> members) => string.Concat(members.Select(
        static member => Wording.Sentence(
            $" {member.Name()}: {(member.IsUnstarted() ? "never started" : member.Error ?? "no response")}")));
}
