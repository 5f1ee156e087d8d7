using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Operations.Diagnostics;

/// <summary>
/// Puts advice into the form that works for the members. Checks name settings as flags, but members may read them from
/// a configuration file or from variables.
/// </summary>
internal static class LocalAdvice
{
    private const string WhereToSet = "Before you use the command, remove any flag for the same setting: a member does "
        + "not start with both. If the member has a configuration file, change that instead, because it then ignores "
        + "variables.";

    /// <summary>Returns the sentence that ends a fix which changes settings, and the command for it.</summary>
    public static (string Where, string Command) Change(
        ClusterReport report, params (string Flag, string Value)[] settings)
    {
        if (Running(report) is [var first, ..] members && members.All(HasFile))
        {
            return ($"Set {string.Join(" and ", settings.Select(static each => $"--{each.Flag} to {each.Value}"))}. "
                + "The command checks the result on a member's host.", CheckConfiguration(first));
        }
        return (WhereToSet, "export " + string.Join(' ', settings.Select(each =>
            $"{report.Names.AsVariables("--" + each.Flag)}={ShellCommand.Quote(each.Value)}")));
    }

    /// <summary>Returns the member's configuration file as a word of a command, or a placeholder.</summary>
    public static string ConfigurationFile(MemberReport member) =>
        HasFile(member) ? ShellCommand.Quote(member.Settings!.ConfigFile) : "FILE";

    /// <summary>Rewrites a finding, as far as the running members have reported their settings.</summary>
    public static void Apply(DoctorFinding finding, ClusterReport report)
    {
        if (finding.Problem.Length > 0 && Running(report) is [_, ..] members)
            RenameSettings(finding, members, report.Names);
    }

    private static MemberReport[] Running(ClusterReport report) => [.. report.Members.Where(MemberFacts.Responds)];

    private static bool HasFile(MemberReport member) => member.Settings is { ConfigFile.Length: > 0 };

    private static string CheckConfiguration(MemberReport member) =>
        $"etcdnet config check --config-file {ConfigurationFile(member)}";

    private static void RenameSettings(DoctorFinding finding, MemberReport[] members, ISettingNames names)
    {
        MemberReport[] configured = Array.FindAll(members, HasFile);
        string files = configured.Select(static member => member.Settings!.ConfigFile).Distinct().ToArray() is [var one]
            ? one
            : "their configuration files";
        Func<string, string>? rename = configured.Length == members.Length ? names.AsKeys
            : members.All(static m => m.Settings?.UsesVariables == true) ? names.AsVariables
            : null;
        if (rename is not null)
            (finding.Measured, finding.Fix) = (rename(finding.Measured), rename(finding.Fix));
        else if (configured.Length > 0 && names.KeysHint(finding.Fix, files) is { } keys)
            finding.Fix += $" For {Wording.Names(configured)}, {keys}.";
    }
}
