using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>Checks that every pair of running members is connected, and could connect again after a restart.</summary>
internal static class LinkChecks
{
    public static List<DoctorFinding> Links(ClusterReport report, bool hasSpareVoter)
    {
        if (report.MemberListError is not null)
            return [Finding.Skip("The member list is unknown.")];
        (MemberReport From, MemberReport To)[] pairs = Pairs(report);
        if (pairs.Length == 0)
            return [Finding.Skip("Fewer than two members respond.")];
        List<DoctorFinding> findings = [];
        var broken = Array.FindAll(pairs, static pair => pair.From.Member.ID < pair.To.Member.ID && IsBroken(pair));
        if (broken.Length > 0)
        {
            findings.Add(Finding.Problem("link-down", Severity(broken), "These members run, but are not connected: "
                + $"{string.Join("; ", broken.Select(static pair => Wording.Names([pair.From, pair.To])))}.",
                broken.All(pair => pair.From.IsReplica(report) || pair.To.IsReplica(report))
                    ? "A replica is cut off whenever a voter that it cannot reach leads. The quorum is not affected."
                    : "Members that cannot reach each other cannot form a quorum together when another member fails.",
                "Check routes, firewalls and peer certificates between them. The log on the host of "
                + $"{broken[0].From.Name()} names the error.", ShellCommand.Log(report, broken[0].From)));
        }
        foreach (var failing in pairs.Where(static pair => !IsBroken(pair)).GroupBy(DialFailure))
        {
            if (failing.Key is null)
                continue;
            (string cause, string fix) = failing.Key switch
            {
                "dns" => ("the host name does not resolve", "Restore the DNS record of the peer URL"),
                "tls" => ("TLS fails", "Correct the peer certificates and --peer-trusted-ca-file"),
                _ => ("the peer URL accepts no connection",
                    "Register the new URL of a moved member with 'etcdnet member update', or check the "
                    + "listener, firewall or proxy at the peer URL"),
            };
            MemberReport from = failing.First().From;
            findings.Add(Finding.Problem("new-link-fails", Severity(failing),
                $"New peer connections fail, because {cause}: "
                + $"{string.Join(", ", failing.Select(static pair => $"{pair.From.Name()} to {pair.To.Name()}"))}.",
                "The existing connections hide this. A member that restarts or loses them may be unable to rejoin.",
                $"{fix} before you restart any member. The log on the host of {from.Name()} names the error.",
                ShellCommand.Log(report, from)));
        }
        if (findings.Count > 0)
            return findings;
        if (!AreKnown(report))
            return [Finding.Skip("Some members do not report their peer connections.")];
        return [Untested(report) is { Length: > 0 } untested
            ? Finding.Skip($"All responding members are connected.{untested}")
            : Finding.Pass("All members are connected, and can open new connections to each other.")];

        string Severity(IEnumerable<(MemberReport From, MemberReport To)> links) =>
            hasSpareVoter || links.All(static link => link.From.Member.IsLearner || link.To.Member.IsLearner)
                ? Finding.Warning
                : Finding.Error;
    }

    /// <summary>Whether nothing indicates that two members are disconnected or could not reconnect.</summary>
    public static bool IsSound(MemberReport one, MemberReport other) => !one.Responds() || !other.Responds()
        || (!IsBroken((one, other)) && DialFailure((one, other)) is null && DialFailure((other, one)) is null);

    /// <summary>Whether a member is connected to another one, and has not failed to connect again.</summary>
    public static bool Reaches(MemberReport from, MemberReport to) =>
        IsConnected(from, to) == true && DialResult((from, to)) is null or "ok";

    /// <summary>Whether at least one end of every link reports its state.</summary>
    public static bool AreKnown(ClusterReport report) => Pairs(report).All(
        static pair => IsConnected(pair.From, pair.To) is not null || IsConnected(pair.To, pair.From) is not null);

    /// <summary>Returns a sentence that names the members that have not tried new connections; empty if none.</summary>
    public static string Untested(ClusterReport report) =>
        Wording.Names(Pairs(report).Where(static pair => DialResult(pair) is null).Select(static pair => pair.From)
            .Distinct()) is { Length: > 0 } names
            ? $" It is unknown whether {names} could open new peer connections, as a restart requires."
            : "";

    // etcd has no series for a peer that has never been connected.
    private static bool? IsConnected(MemberReport from, MemberReport to) =>
        from.Metrics?.All(MetricNames.ActivePeers) is { Count: > 0 } peers
            ? peers.Exists(peer => peer.Label("Remote") == to.HexId() && peer.Value > 0)
            : null;

    private static bool IsBroken((MemberReport From, MemberReport To) pair) =>
        IsConnected(pair.From, pair.To) == false || IsConnected(pair.To, pair.From) == false;

    private static string? DialResult((MemberReport From, MemberReport To) pair) => pair.From.Metrics
        ?.All(MetricNames.PeerDial).Find(sample => sample.Label("To") == pair.To.HexId() && sample.Value > 0)
        ?.Label("result");

    private static string? DialFailure((MemberReport From, MemberReport To) pair) =>
        pair.To.PeerCertificate is { IsExpired: true } ? "tls" : DialResult(pair) is not "ok" and var why ? why : null;

    /// <summary>Returns both orders of all pairs of responding members. Replicas do not need each other.</summary>
    private static (MemberReport From, MemberReport To)[] Pairs(ClusterReport report)
    {
        MemberReport[] all = [.. report.Members.Where(MemberFacts.Responds)];
        return [.. all.SelectMany(from => all.Where(to => !ReferenceEquals(from, to)).Select(to => (from, to)))
            .Where(pair => !pair.from.IsReplica(report) || !pair.to.IsReplica(report))];
    }
}
