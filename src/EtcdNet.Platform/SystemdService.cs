using System.Globalization;

namespace EtcdNet.Platform;

/// <summary>Finds the system service of systemd that runs this process.</summary>
internal static class SystemdService
{
    private const string Suffix = ".service";

    private static string? s_unit;

    /// <summary>Returns the name of the unit without its suffix; empty if the process is no such service.</summary>
    public static string Unit() => s_unit ??= UnitOf(
        ProcFile.Lines("/proc/self/cgroup"), Environment.GetEnvironmentVariable, Environment.ProcessId);

    /// <inheritdoc cref="Unit"/>
    public static string UnitOf(string[] cgroups, Func<string, string?> variable, int process)
    {
        // Child processes inherit the cgroup and the variables. Older versions of systemd do not set the process ID.
        string own = process.ToString(CultureInfo.InvariantCulture);
        if (variable("INVOCATION_ID") is null || (variable("SYSTEMD_EXEC_PID") ?? own) != own)
            return "";
        string? group = Array.Find(cgroups, static line => line.EndsWith(Suffix, StringComparison.Ordinal));
        return group is null || group.Contains("/user@", StringComparison.Ordinal)
            ? ""
            : group[(group.LastIndexOf('/') + 1)..^Suffix.Length];
    }
}
