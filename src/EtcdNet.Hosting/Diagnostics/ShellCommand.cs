namespace EtcdNet.Hosting.Diagnostics;

/// <summary>Builds the commands that findings suggest, for a POSIX shell.</summary>
internal static class ShellCommand
{
    /// <summary>Shows a member's recent log on its host.</summary>
    public static string Log(MemberReport member) => $"journalctl -u {Unit(member)} -n 50";

    /// <summary>Starts the service that a member uses, on any host.</summary>
    public static string Start(MemberReport member) => $"systemctl start {Unit(member)}";

    /// <summary>Returns an etcdctl command for the given members, or by default for one responding voter.</summary>
    public static string Etcdctl(ClusterReport report, string arguments, params MemberReport[] members) =>
        Client("etcdctl", report, arguments, members);

    /// <summary>Returns an etcdnet command for the given members, or by default for one responding voter.</summary>
    public static string Etcdnet(ClusterReport report, string arguments, params MemberReport[] members) =>
        Client("etcdnet", report, arguments, members);

    /// <summary>Quotes a word, unless it has only characters that no shell interprets.</summary>
    public static string Quote(string word) =>
        word.Length > 0 && word.All(static c => char.IsAsciiLetterOrDigit(c) || "-_./:,".Contains(c))
            ? word
            : $"'{word.Replace("'", "'\\''", StringComparison.Ordinal)}'";

    private static string Client(string program, ClusterReport report, string arguments, MemberReport[] members)
    {
        if (members.Length == 0)
            members = [.. report.Members.Where(static m => m.Responds() && !m.Member.IsLearner).Take(1)];
        string urls = string.Join(',', members.Select(MemberFacts.Url).OfType<string>());
        string flags = string.Concat(report.ConnectionFlags.Select(static word => " " + Quote(word)));
        if (urls.Length == 0)
            return $"{program} {arguments}{flags}";
        return report.HasEndpointsVariable
            ? $"ETCDCTL_ENDPOINTS={Quote(urls)} {program} {arguments}{flags}"
            : $"{program} {arguments} --endpoints {Quote(urls)}{flags}";
    }

    private static string Unit(MemberReport member) =>
        member is { Status: null, Metrics: null } || member.IsEtcdNet() ? "etcdnet" : "etcd";
}
