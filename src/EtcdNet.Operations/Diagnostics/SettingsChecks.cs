using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>Checks the members' reports of their settings and files.</summary>
internal static class SettingsChecks
{
    private const string WhenToRestart =
        "New contents of a file that is in use apply at once, and a new setting after a restart. Then check again.";

    /// <summary>Checks that each member would start again, and that a restore would find the right members.</summary>
    public static List<DoctorFinding> Restart(ClusterReport report)
    {
        List<DoctorFinding> findings =
        [
            .. report.Members.Where(static member => member.Settings is { StartErrors.Count: > 0 }).Select(member =>
                Finding.Problem("start-fails", Finding.Error,
                    Wording.Sentence(
                        $"{member.Name()} would not start again: {string.Join("; ", member.Settings!.StartErrors)}"),
                    "It still runs with the files that it loaded earlier, until its next restart or reboot.",
                    "Do not restart it. Correct the files on the member's host, for example by copying its own "
                    + "current files again. Then check again.", CheckAgain(report))),
        ];
        findings.AddRange(report.Members
            .Where(static member => member.Settings is { StartErrors.Count: 0, ChangedFlags.Count: > 0 })
            .Select(member => Finding.Problem("restart-pending", Finding.Warning,
                $"These settings of {member.Name()} have changed since it started: "
                + $"{string.Join(", ", member.Settings!.ChangedFlags.Select(static flag => "--" + flag))}.",
                "It is unknown whether they work with the other members, and a reboot would apply them unattended.",
                $"Undo the change in {member.Settings.ConfigFile}, or restart the member while the others are "
                + "healthy. Then check again.", CheckAgain(report))));
        MemberReport[] stale = report.MemberListError is not null ? []
            : [.. report.Members.Where(m => !m.IsReplica(report) && m.Settings?.InitialCluster is [_, ..] list
                && !Describes(list, report))];
        if (stale.Length > 0)
        {
            string list = string.Join(
                ',', Restorable(report).Where(static m => m.Name.Length > 0).SelectMany(Entries).Order());
            findings.Add(Finding.Problem("initial-cluster-stale", Finding.Warning,
                $"On {Wording.Names(stale)}, --initial-cluster does not list the current members"
                + (report.Members.Any(member => member.IsReplica(report)) ? " without the replicas." : "."),
                "A running member ignores it, but a restore reads it and would create separate clusters.",
                "First finish any move or replacement of a member; a move needs 'etcdnet member update'. If the list "
                + $"of members is as intended, set --initial-cluster to {list}, on those hosts. A change to a "
                + "configuration file needs no restart. If the init command created the files, see 'etcdnet cert sync "
                + "--help'. Then check again.", CheckAgain(report)));
        }
        return findings.Count > 0
            ? findings
            : [Pass("The members would start again from their files.", report, static s => s.Unchecked.Length == 0)];
    }

    /// <summary>Checks what must be equal on all members, and what must never go backward.</summary>
    public static List<DoctorFinding> Shared(ClusterReport report)
    {
        (MemberReport Member, SharedSetting Setting)[] all =
            [.. report.Members.SelectMany(static m => m.Settings?.Shared ?? [], static (m, setting) => (m, setting))];
        List<DoctorFinding> findings =
        [
            .. all.Where(static each => each.Setting.Undone.Length > 0)
                .Select(each => Reverted(each.Member, each.Setting, report)),
        ];
        // A member would be rejected by every peer that trusts the same CAs as it does.
        findings.AddRange(all.Where(each => each.Setting.RejectsOwn.Length > 0 && all.Any(other => other != each
                && (other.Setting.Flag, other.Setting.Digest) == (each.Setting.Flag, each.Setting.Digest)))
            .Select(each => Finding.Problem("peer-certificate-rejected", Finding.Error,
                Wording.Sentence($"Peers reject the certificate of {each.Member.Name()}: {each.Setting.RejectsOwn}"),
                "The existing connections hide this. The member cannot rejoin after a restart.",
                "Install its current certificate and key on the member's host. Then check again.",
                CheckAgain(report))));
        // No member dials the peer port of a sole member.
        findings.AddRange(all.Where(each => each.Setting.WrongHost.Length > 0
                && (report.Members.Count > 1 || !IsOfPeers(each.Setting)))
            .Select(each => WrongHost(each.Member, each.Setting, report)));
        foreach (var flag in all.GroupBy(static each => each.Setting.Flag))
        {
            string[] variants =
            [
                .. flag.GroupBy(static each => each.Setting.Digest).Select(static same =>
                    $"{Wording.Names(same.Select(static each => each.Member))}: {same.First().Setting.Summary} "
                    + $"(digest {same.Key})"),
            ];
            if (variants.Length > 1)
                findings.Add(Differs(flag.Key, string.Join("; ", variants), report));
        }
        return findings.Count > 0
            ? findings
            : [Pass("The members agree on revocations, CAs, token keys and policy.", report, s => s.Shared.Count > 0)];
    }

    private static bool IsOfPeers(SharedSetting setting) => setting.Flag.StartsWith("peer-", StringComparison.Ordinal);

    private static DoctorFinding WrongHost(MemberReport member, SharedSetting setting, ClusterReport report)
    {
        string measured = Wording.Sentence($"The certificate in --{(IsOfPeers(setting) ? "peer-" : "")}cert-file of "
            + $"{member.Name()} is for another host: {setting.WrongHost}");
        const string Fix = "Install a certificate for the member's advertised host. Then check again.";
        return IsOfPeers(setting)
            ? Finding.Problem("peer-certificate-host", Finding.Error, measured,
                "The existing connections hide this. The other members cannot connect to it after a restart.",
                Fix, CheckAgain(report))
            : Finding.Problem("server-certificate-host", Finding.Warning, measured,
                "Clients that use its advertised URLs, as after syncing their endpoints, cannot connect to it.",
                Fix, CheckAgain(report));
    }

    private static DoctorFinding Differs(string flag, string variants, ClusterReport report) =>
        flag.EndsWith("crl-file", StringComparison.Ordinal)
            ? Finding.Problem("revocations-differ", Finding.Error,
                $"The revocation lists in --{flag} differ. {variants}.",
                "A member that lacks a revocation still accepts that certificate.",
                $"Give every member the current list in --{flag}. {WhenToRestart}", CheckAgain(report))
            : Finding.Problem("setting-differs", Finding.Warning, $"The members differ in --{flag}. {variants}.",
                "A connection, a request or a restore that works with some members can fail with the others.",
                $"Unless you are changing it right now, give every member the same --{flag}. {WhenToRestart}",
                CheckAgain(report));

    private static DoctorFinding Reverted(MemberReport member, SharedSetting setting, ClusterReport report) =>
        Finding.Problem("trust-reverted", Finding.Error, $"On {member.Name()}, --{setting.Flag} {setting.Undone}.",
            "Certificates that the member has rejected before may work again. The file is probably an outdated copy.",
            "Install the current file. If it is lost, revoke those certificates again or rotate the CAs. To accept "
            + $"the file as it is, delete {member.Settings!.TrustRecord} on that host. Then check again.",
            CheckAgain(report));

    /// <summary>Returns the command that repeats the checks.</summary>
    public static string CheckAgain(ClusterReport report) => ShellCommand.Etcdnet(report, "doctor --skip-hash");

    private static IEnumerable<string> Entries(Member member) => member.PeerURLs.Select(url => $"{member.Name}={url}");

    // A restore makes every listed member a voter, so the list must omit the replicas.
    private static Member[] Restorable(ClusterReport report) =>
        [.. report.Members.Where(member => !member.IsReplica(report)).Select(static member => member.Member)];

    /// <summary>Whether a list has every voter, and nothing but members. One that never started has no name.</summary>
    private static bool Describes(string list, ClusterReport report)
    {
        Member[] members = Restorable(report);
        HashSet<string> listed = new(list.Split(','), StringComparer.OrdinalIgnoreCase);
        listed.RemoveWhere(entry => members.Any(member =>
            member.Name.Length == 0 && member.PeerURLs.Contains(entry[(entry.IndexOf('=') + 1)..])));
        return listed.IsSubsetOf(members.SelectMany(Entries))
            && listed.IsSupersetOf(members.Where(static m => !m.IsLearner && m.Name.Length > 0).SelectMany(Entries));
    }

    private static DoctorFinding Pass(string measured, ClusterReport report, Func<SettingsResponse, bool> isChecked)
    {
        MemberReport[] omitted =
            [.. report.Members.Where(m => !m.IsUnstarted() && (m.Settings is null || !isChecked(m.Settings)))];
        string? reason = omitted.Select(static member => member.Settings?.Unchecked ?? member.SettingsError)
            .FirstOrDefault(static text => !string.IsNullOrEmpty(text));
        DoctorFinding finding = omitted.Length == report.Members.Count
            ? Finding.Missing(report, "its settings")
            : Finding.Pass(measured, omitted);
        finding.Measured += reason is null ? "" : Wording.Sentence($" Reason: {reason}");
        return finding;
    }
}
