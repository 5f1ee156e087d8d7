using EtcdNet.Configuration.Flags;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Host.Tests.Diagnostics;

/// <summary>Builds reports of a cluster whose members are m1, m2 and so on, with the IDs a1, a2 and so on.</summary>
internal static class SampleCluster
{
    public const long Now = 1_800_000_000;

    /// <summary>Returns a healthy member that follows m1.</summary>
    public static MemberReport Up(int number, string metrics = "", Action<StatusResponse>? change = null)
    {
        var status = new StatusResponse
        {
            Header = new ResponseHeader { Revision = 100 },
            Version = "3.6.14",
            Leader = 0xa1,
            RaftTerm = 2,
            RaftIndex = 200,
            RaftAppliedIndex = 200,
            DbSize = 100,
            DbSizeInUse = 100,
            DbSizeQuota = 1000,
        };
        change?.Invoke(status);
        return Down(number) with
        {
            Status = status,
            IsReachable = true,
            Error = null,
            EtcdNetVersion = "0.1.0",
            Metrics = MetricSet.Parse(metrics),
        };
    }

    /// <summary>Returns members that are all connected, except for the given pairs, such as "12".</summary>
    public static MemberReport[] Mesh(int count, string broken = "", Func<int, string>? metrics = null) =>
    [
        .. Enumerable.Range(1, count).Select(from => Up(from, string.Concat(Enumerable.Range(1, count).Select(to =>
            $"{MetricNames.ActivePeers}{{Remote=\"a{to}\"}} {(broken.Split(' ').Contains($"{from}{to}") ? 0 : 1)}\n"))
            + metrics?.Invoke(from))),
    ];

    public static MemberReport Down(int number) =>
        new(new Member { ID = 0xa0 + (ulong)number, Name = $"m{number}", ClientURLs = { $"https://m{number}:2379" } })
        {
            Error = "Connection refused",
        };

    /// <summary>Makes a member report that it is a systemd service.</summary>
    public static MemberReport AsService(this MemberReport member) =>
        member with { Settings = new SettingsResponse { SystemdUnit = "etcdnet" } };

    public static ClusterReport Of(params MemberReport[] members) =>
        new(DateTimeOffset.FromUnixTimeSeconds(Now), 7, members, new FlagMentions()) { IsAuthEnabled = true };

    /// <summary>Returns the most severe finding of a check.</summary>
    public static DoctorFinding Check(this ClusterReport report, string check) =>
        Doctor.Examine(report).First(finding => finding.Check == check);
}
