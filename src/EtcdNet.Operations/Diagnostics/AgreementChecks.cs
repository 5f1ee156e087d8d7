using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>Checks that the members run the same version and have the same data.</summary>
internal static class AgreementChecks
{
    public static List<DoctorFinding> Versions(ClusterReport report)
    {
        MemberReport[] known = [.. report.Members.Where(static member => member.Version().Length > 0)];
        if (known.Length == 0)
            return [Finding.MissingStatus(report)];
        if (known.All(member => known.All(other => RunSameVersion(member, other))))
        {
            string version = (Array.Find(known, MemberFacts.IsEtcdNet) ?? known[0]).Version();
            return [Finding.Pass($"{Wording.Count(known.Length, "member")} reported {version}.",
                report.Members.Except(known).Where(static member => !member.IsUnstarted()))];
        }
        string versions = string.Join("; ", known.GroupBy(MemberFacts.Version)
            .Select(static group => $"{group.Key} on {Wording.Names(group)}"));
        if (known.Any(MemberFacts.IsEtcdNet) && known.Any(static m => IsProductKnown(m) && !m.IsEtcdNet()))
        {
            return [Finding.Problem("mixed-products",
                Finding.Warning, $"The members run different versions: {versions}.",
                "Mixing etcd and EtcdNet is meant for migrations. Only EtcdNet members have EtcdNet's features.",
                "Migrate the remaining members one at a time. Add --to etcd to return to etcd.",
                ShellCommand.Etcdnet(report, "migrate plan"))];
        }
        return [Finding.Problem("mixed-versions", Finding.Warning, $"The members run different versions: {versions}.",
            "Mixed versions are meant for rolling upgrades from the previous release, and older ones are not "
            + "supported. The cluster has only the features of its oldest member.",
            "Save a snapshot, then upgrade the remaining members as docs/changelog.md describes for their version.",
            ShellCommand.Etcdnet(report, "snapshot save before-upgrade.db"))];
    }

    public static List<DoctorFinding> Hashes(ClusterReport report)
    {
        MemberReport[] hashed = [.. report.Members.Where(static member => member.Hash is not null)];
        // A hash covers the revisions since the last compaction, so only equal compaction revisions are comparable.
        MemberReport[][] groups =
        [
            .. hashed.GroupBy(static member => $"{Math.Max(member.Hash!.CompactRevision, 0)}")
                .Select(static group => group.ToArray())
                .Where(static group => group.Length > 1),
        ];
        if (groups.Length == 0)
            return [Finding.Skip(WhyNotCompared(report, hashed.Length))];
        List<DoctorFinding> findings =
        [
            .. groups.Where(static group => group.Any(member => HashOf(member) != HashOf(group[0])))
                .Select(group => Mismatch(group, report)),
        ];
        if (findings.Count > 0)
            return findings;
        MemberReport[] compared = [.. groups.SelectMany(static group => group)];
        return [Finding.Pass($"The hashes of {compared.Length} members agree.",
            report.Members.Except(compared).Where(m => !m.Member.IsLearner || m.IsReplica(report)))];
    }

    private static string WhyNotCompared(ClusterReport report, int hashes)
    {
        if (hashes > 1)
            return "The members are at different compaction revisions. Try again.";
        if (report.HashError is { } error)
            return Wording.Sentence($"Hashes were not compared: {error}");
        return report.Members.Count(static member => member.Responds() && !member.Member.IsLearner) < 2
            ? "Comparing hashes needs two responding voting members."
            : "Hashes were not compared.";
    }

    private static DoctorFinding Mismatch(MemberReport[] members, ClusterReport report)
    {
        string measured = "The members' hashes of the same revision differ: " + string.Join("; ", members
            .GroupBy(HashOf).Select(static group => $"{group.Key} on {Wording.Names(group)}")) + ".";
        if (StoreChecks.DivergedEtcd(report) is not null)
            return Finding.Skip($"{measured} Follow the advice for the CORRUPT alarm.");
        if (!members.Any(one => members.Any(other => RunSameVersion(one, other) && HashOf(one) != HashOf(other))))
        {
            return Finding.Problem("hash-across-versions", Finding.Warning, measured,
                "Either the data has diverged, or these versions hash compacted history differently.",
                "Bring all members to the same version, then compare again.", ShellCommand.Etcdnet(report, "doctor"));
        }
        const string Why = "The data has diverged, so what a client reads depends on the member that it asks.";
        int voters = report.Members.Count(static member => !member.Member.IsLearner);
        MemberReport? trusted = Array.Find(members, one => !one.Member.IsLearner
            && members.Count(other => !other.Member.IsLearner && HashOf(one) == HashOf(other)) * 2 > voters);
        if (trusted is null)
        {
            return Finding.Problem("hash-without-majority", Finding.Error, measured, Why,
                "No majority agrees. Save a snapshot of every member, decide which is correct, and restore the cluster "
                + "from it. Data that only the other members have is lost.",
                string.Join(" && ", members.Select(member => ShellCommand.SaveAsItIs(report, member.HexId(), member))));
        }
        MemberReport odd = members.First(member => HashOf(member) != HashOf(trusted));
        return Finding.Problem("hash-of-one-member", Finding.Error, measured, Why,
            $"{odd.Name()} differs from the majority. Save its data, remove it, then add it again with an empty data "
            + $"directory{(odd.Member.IsLearner ? ", as a learner" : "")}. Data that only this member has is lost "
            + "from the cluster.",
            ShellCommand.SaveAsItIs(report, odd.HexId(), odd) + " && "
            + ShellCommand.Etcdnet(report, $"member remove {odd.HexId()}", trusted));
    }

    private static string HashOf(MemberReport member) => $"{member.Hash!.Hash}";

    /// <summary>
    /// Only HTTP responses distinguish EtcdNet from etcd. Without them, this compares the reported etcd versions.
    /// </summary>
    private static bool RunSameVersion(MemberReport one, MemberReport other) =>
        IsProductKnown(one) && IsProductKnown(other) || one.Status is null || other.Status is null
            ? one.Version() == other.Version()
            : one.Status.Version == other.Status.Version;

    private static bool IsProductKnown(MemberReport member) =>
        member.EtcdNetVersion is not null || (member.Metrics is not null && !member.IsEtcdNet());
}
