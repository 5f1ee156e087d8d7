using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>Checks latencies, clocks and the stability of the leader.</summary>
internal static class TimingChecks
{
    // The latency limits are bucket bounds of the histograms, so no interpolation is needed.
    private const double RoundTripLimit = 0.0512;
    private const double FsyncWarningLimit = 0.032;
    private const double FsyncErrorLimit = 1.024;
    private const int RoundTripsMin = 2;
    private const int FsyncsMin = 10;
    private const int SlowFsyncsMin = 3;
    private const double ClockLimit = 1;
    private const int LeaderChangesPerHour = 3;

    public static List<DoctorFinding> PeerLatency(ClusterReport report)
    {
        if (report.Members.Count == 1 && report.MemberListError is null)
            return [Finding.Skip("The cluster has only one member.")];
        // No write waits for a replica, so it may be far away.
        MemberReport[] replicas = [.. report.Members.Where(member => member.IsReplica(report))];
        if (report.Members.Count - replicas.Length == 1 && report.MemberListError is null)
            return [Finding.Skip("The cluster has only one member besides its replicas.")];
        if (report.Members.All(static member => member.Metrics is null))
            return [Finding.Missing(report, "metrics")];
        List<string> slow = [];
        (int links, double worst) = (0, 0);
        foreach (MemberReport member in report.Members.Except(replicas))
        {
            foreach (MetricValue link in member.Metrics?.All(MetricNames.RoundTrip + "_count") ?? [])
            {
                string id = link.Label("To");
                MemberReport? peer = report.Members.FirstOrDefault(other => other.HexId() == id);
                // The series of a removed member remains until a restart.
                if (link.Value < RoundTripsMin || (peer is null && report.MemberListError is null))
                    continue;
                double? sum = member.Metrics!.Value(MetricNames.RoundTrip + "_sum", "To", id);
                // etcd records zeros for a peer that has not responded to a probe.
                if (sum == 0 || replicas.Contains(peer))
                    continue;
                (double above, double total) =
                    member.Metrics!.CountAbove(MetricNames.RoundTrip, RoundTripLimit, "To", id);
                double mean = (sum ?? 0) / total;
                (links, worst) = (links + 1, Math.Max(worst, mean));
                if (above * 2 > total)
                    slow.Add($"{member.Name()} to {peer?.Name() ?? id} (mean {Wording.Duration(mean)})");
            }
        }
        if (links == 0)
            return [Finding.Skip("The members have measured too few round trips so far.")];
        if (slow.Count == 0)
            return [Finding.Pass($"The highest mean round trip since startup is {Wording.Duration(worst)}.")];
        double heartbeat = Math.Clamp(Math.Ceiling(worst * 10) * 100, 100, 5000);
        (string where, string command) = LocalAdvice.Change(
            report, ("heartbeat-interval", $"{heartbeat:0}"), ("election-timeout", $"{heartbeat * 10:0}"));
        return [Finding.Problem("slow-link", Finding.Warning,
            $"Most round trips since startup took over {Wording.Duration(RoundTripLimit)}: {string.Join(", ", slow)}.",
            "Every write and linearizable read waits for a round trip, and late heartbeats cause elections.",
            "Check the network and the CPU load. If the distance is intended, restart the members one at a time with "
            + $"at least these settings. {where}", command)];
    }

    public static List<DoctorFinding> FsyncLatency(ClusterReport report)
    {
        if (report.Members.All(static member => member.Metrics is null))
            return [Finding.Missing(report, "metrics")];
        List<DoctorFinding> findings = [];
        double worst = -1;
        foreach (MemberReport member in report.Members)
        {
            if (member.Metrics is not { } metrics)
                continue;
            (double slow, double total) = metrics.CountAbove(MetricNames.Fsync, FsyncWarningLimit);
            if (total < FsyncsMin)
                continue;
            double mean = (metrics.Value(MetricNames.Fsync + "_sum") ?? 0) / total;
            worst = Math.Max(worst, mean);
            double stalled = metrics.CountAbove(MetricNames.Fsync, FsyncErrorLimit).Above;
            bool isError = stalled * 2 > total;
            if (!isError && (slow < SlowFsyncsMin || slow * 100 <= total))
                continue;
            findings.Add(Finding.Problem("slow-fsync", isError ? Finding.Error : Finding.Warning,
                $"On {member.Name()}, {(isError ? stalled : slow):N0} of {total:N0} WAL fsyncs since startup took over "
                + $"{Wording.Duration(isError ? FsyncErrorLimit : FsyncWarningLimit)} (mean {Wording.Duration(mean)}).",
                "Every write waits for an fsync on a majority of members. Long fsyncs cause timeouts and elections.",
                "If the member has lacked CPU time since it started, fix that first, because it also lengthens fsyncs. "
                + "Otherwise, move the data directory or --wal-dir to a dedicated SSD. To see whether the disk is "
                + "saturated, run this on the member's host.", "iostat -dx 1 5").About(member, report));
        }
        if (worst < 0)
            return [Finding.Skip($"No member has made {FsyncsMin} WAL fsyncs since startup.")];
        return findings.Count > 0
            ? findings
            : [Finding.Pass($"The highest mean WAL fsync time since startup is {Wording.Duration(worst)}.")];
    }

    /// <summary>Compares the members' clocks with each other, so the observer's clock does not matter.</summary>
    public static List<DoctorFinding> Clocks(ClusterReport report)
    {
        MemberReport[] members = [.. report.Members.Where(static member => member.Clock is not null)];
        if (members.Length < 2)
            return [Finding.Skip("Comparing clocks needs two members that report their time.")];
        (MemberReport ahead, MemberReport behind) = (members[0], members[0]);
        double possible = 0;
        foreach (MemberReport member in members)
        {
            ahead = Earliest(member) > Earliest(ahead) ? member : ahead;
            behind = Latest(member) < Latest(behind) ? member : behind;
            foreach (MemberReport other in members.Where(other => !ReferenceEquals(other, member)))
                possible = Math.Max(possible, Latest(member) - Earliest(other));
        }
        (double least, double most) = (Earliest(ahead) - Latest(behind), Latest(ahead) - Earliest(behind));
        if (least <= ClockLimit)
        {
            return [Finding.Pass($"The members' clocks differ by at most {possible:0.0##} s.",
                report.Members.Except(members).Where(static member => !member.IsUnstarted()))];
        }
        return [Finding.Problem("clock-offset", Finding.Warning,
            $"The clock of {ahead.Name()} is {(least + most) / 2:N1} s (±{(most - least) / 2:N1} s) ahead of the "
            + $"clock of {behind.Name()}.",
            "Members disagree on when certificates and JWTs expire, and their logs and backups are hard to compare.",
            "Enable time synchronization on every host.", "timedatectl set-ntp true")];
    }

    public static List<DoctorFinding> LeaderChanges(ClusterReport report)
    {
        MemberReport? worst = null;
        (double changes, double uptime, double rate) = (0, 0, -1);
        // A replica with a poor link loses and finds the same leader.
        foreach (MemberReport member in report.Members.Where(member => !member.IsReplica(report)))
        {
            if (member.Metrics?.Value(MetricNames.LeaderChanges) is not { } seen
                || member.Uptime(report) is not { } seconds)
            {
                continue;
            }
            // The counter includes the first leader. A member that started recently counts as an hour old.
            double count = Math.Max(seen - 1, 0);
            double perHour = count / Math.Max(seconds / 3600, 1);
            if (perHour > rate)
                (worst, changes, uptime, rate) = (member, count, seconds, perHour);
        }
        if (worst is null)
            return [Finding.Missing(report, "metrics")];
        string measured = $"{worst.Name()} has seen {Wording.Count(changes, "leader change")} since it started "
            + $"{Wording.Duration(uptime)} ago.";
        if (rate < LeaderChangesPerHour)
            return [Finding.Pass(changes == 0 ? "No member has seen the leader change." : measured)];
        return [Finding.Problem("leader-changes", Finding.Warning, measured,
            "Requests stall or fail during each election.",
            "Unless restarts, move-leader or priorities explain the changes, look for slow disks, packet loss or CPU "
            + "starvation in the members' logs, or raise --election-timeout.", ShellCommand.Log(report, worst))];
    }

    private static double Earliest(MemberReport member) =>
        member.Clock is { } clock ? (clock.Value - clock.Uncertainty).TotalSeconds : 0;

    private static double Latest(MemberReport member) =>
        member.Clock is { } clock ? (clock.Value + clock.Uncertainty).TotalSeconds : 0;
}
