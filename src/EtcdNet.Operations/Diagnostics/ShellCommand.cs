namespace EtcdNet.Operations.Diagnostics;

/// <summary>Builds the commands that findings suggest, for a POSIX shell.</summary>
internal static class ShellCommand
{
    /// <summary>Shows the kernel's recent messages, which include I/O errors and blocked tasks.</summary>
    public const string KernelLog = "journalctl -k -n 50";

    /// <summary>Shows a member's recent log on its host; empty unless the member is a systemd service.</summary>
    public static string Log(ClusterReport report, MemberReport member) =>
        Unit(report, member) is [_, ..] unit ? $"journalctl -u {Quote(unit)} -n 50" : "";

    /// <summary>Starts or restarts a member on its host; empty unless the member is a systemd service.</summary>
    public static string Service(ClusterReport report, string verb, MemberReport member) =>
        Unit(report, member) is [_, ..] unit ? $"systemctl {verb} {Quote(unit)}" : "";

    /// <summary>Reads an HTTP resource of a member. curl has the same flags for TLS files as etcdctl.</summary>
    public static string Curl(ClusterReport report, MemberReport member, string path)
    {
        IReadOnlyList<string> words = [.. report.ConnectionFlags, .. report.FlagsInVariables];
        string flags = string.Concat(words.Select((word, at) => word switch
        {
            "--cacert" or "--cert" or "--key" => $" {word} {Quote(words[at + 1])}",
            "--insecure-skip-tls-verify" => " -k",
            _ => "",
        }));
        // The console cannot name TLS files, so they come from the variables that are set.
        if (report.IsFromPeerPorts && HasScheme(member, "https:"))
        {
            flags = " ${ETCDCTL_CACERT:+--cacert \"$ETCDCTL_CACERT\"}"
                + " ${ETCDCTL_CERT:+--cert \"$ETCDCTL_CERT\" --key \"$ETCDCTL_KEY\"}";
        }
        return $"curl -sS{flags} {Quote(member.Url() + path)}";
    }

    /// <summary>Quotes a word, unless it has only characters that no shell interprets.</summary>
    public static string Quote(string word) =>
        word.Length > 0 && word.All(static c => char.IsAsciiLetterOrDigit(c) || "-_./:,".Contains(c))
            ? word
            : $"'{word.Replace("'", "'\\''", StringComparison.Ordinal)}'";

    /// <summary>Returns an etcdnet command for the given members, or by default for one responding voter.</summary>
    public static string Etcdnet(ClusterReport report, string arguments, params MemberReport[] members)
    {
        if (members.Length == 0)
        {
            // The doctor needs all members, and any other command one that works.
            IEnumerable<MemberReport> usable = report.Members.Where(m => m.Responds() && IsSafe(m));
            members = arguments.StartsWith("doctor", StringComparison.Ordinal)
                ? [.. usable]
                : [.. usable.Where(static m => !m.Member.IsLearner).OrderBy(static m => m.IsStalled()).Take(1)];
        }
        // Without endpoints, the command would act on whatever listens at the default address.
        if (members.Length == 0)
            members = [.. report.Members];
        string urls = string.Join(',', members.Select(m => IsSafe(m) ? m.Url() : "HTTPS_URL").OfType<string>());
        // The user is the last of the flags, and the arguments may name another one.
        bool hasUser = arguments.Contains(" --user ", StringComparison.Ordinal);
        string flags = string.Concat(report.ConnectionFlags.TakeWhile(word => !hasUser || word != "--user")
            .Select(static word => " " + Quote(word)));
        if (urls.Length == 0)
            return $"etcdnet {arguments}{flags}";
        // The console cannot name TLS files, so they come from variables. Those often include the endpoints.
        return report.HasEndpointsVariable || (report.IsFromPeerPorts && HasScheme(members[0], "https:"))
            ? $"ETCDCTL_ENDPOINTS={Quote(urls)} etcdnet {arguments}{flags}"
            : $"etcdnet {arguments} --endpoints {Quote(urls)}{flags}";

        // A password must not go to a plaintext URL that a member of a cluster with TLS advertises.
        bool IsSafe(MemberReport member) => !HasScheme(member, "http:") || !report.ConnectionFlags.Contains("--user")
            || !report.Members.Any(static other => HasScheme(other, "https:"));
    }

    /// <summary>Saves the data of a member that may have diverged or have no quorum.</summary>
    public static string SaveAsItIs(ClusterReport report, string name, MemberReport member) =>
        Etcdnet(report, $"snapshot save {name}.db --consistency=s", member);

    private static bool HasScheme(MemberReport member, string scheme) =>
        member.Url()?.StartsWith(scheme, StringComparison.Ordinal) == true;

    // A stopped member reports nothing, so it is assumed to run like the others if they all agree.
    private static string? Unit(ClusterReport report, MemberReport member) =>
        (member.Responds() ? [member] : report.Members.Where(MemberFacts.Responds))
            .Select(static each => each.Settings?.SystemdUnit).Distinct().ToArray() is [var unit] ? unit : null;
}
