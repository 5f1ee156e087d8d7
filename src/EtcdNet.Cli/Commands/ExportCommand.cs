using System.Text;
using EtcdNet.Cli.Migration;
using EtcdNet.Cli.Terminal;
using EtcdNet.Configuration.Flags;
using EtcdNet.Core.Versioning;
using EtcdNet.Operations.Migration;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Progress;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet export</c>.</summary>
internal static class ExportCommand
{
    public static Command Definition { get; } = new("export", "TARGET", """
        Converts the data directory of a stopped member for etcd 3.5 or later.
        Started on TARGET with the member's flags, etcd continues as the same member of the same cluster. The data directory is left unchanged; never
        start both: they would vote twice.
        With --config-file, it also writes the settings for etcd, which would ignore the revocation lists in that file.
        """,
    [
        .. StoppedMemberFlags.All,
        Command.Flag("etcd-version", FlagKind.Text, "", "The etcd for those settings. Default: the oldest possible."),
    ], StoppedMemberFlags.Bind(Run));

    private static int Run(CommandCall call, string data, string? log)
    {
        string target = call.Words[0];
        Version? release = call.Flags.Text("etcd-version") is [_, ..] version
            ? EtcdVersion.Minor(version) ?? throw CommandArguments.Wrong("--etcd-version needs a version such as 3.5")
            : null;
        var progress = new ProgressMeter();
        using var display = new ProgressDisplay(call.Terminal.ErrorStream, progress, TimeProvider.System);
        ExportedMember member = EtcdExport.Run(data, log, target, progress);
        progress.End();
        bool needs37 = EtcdVersion.IsAtLeast37(member.ClusterVersion);
        var oldest = new Version(3, needs37 ? 7 : 5);
        string start = $"Start etcd {oldest} or later on it with the flags that this member had";
        if (MemberSettings.Read(call) is { } settings)
        {
            start = WriteSettings(call, settings.Values, Path.GetFullPath(target), release ?? oldest);
            FileOwnership.Assign(target, null, call.Terminal.Error);
        }
        call.Terminal.Output.WriteLine($"{target} holds member {member.MemberId:x} of cluster {member.ClusterId:x} ({member.Members} members) at revision {member.Revision}.");
        call.Terminal.Output.WriteLine($"{start}, and never start EtcdNet on its old data again.");
        if (log is not null && !call.Flags.IsGiven(MemberSettings.Flag.Name))
            call.Terminal.Output.WriteLine($"Leave out --wal-dir: the exported WAL is inside {target}.");
        if (member.HasV2Data)
            call.Terminal.Output.WriteLine(
                "It holds v2 data, which only etcd 3.5 with --enable-v2 serves. "
                + "etcd 3.6 refuses to start on it, and 3.7 drops it.");
        if (needs37)
            call.Terminal.Output.WriteLine(
                $"For etcd 3.6, delete {target} instead, restart this member, run `etcdnet downgrade enable 3.6`, "
                + "and export again.");
        return 0;
    }

    /// <summary>Writes the environment file for etcd, and returns how to start it.</summary>
    private static string WriteSettings(CommandCall call, FlagValues settings, string target, Version release)
    {
        RenamedFlags.Resolve(settings, Serilog.Core.Logger.None);
        settings.Set(FlagTable.ByName["data-dir"], target);
        settings.Set(FlagTable.ByName["wal-dir"], "");
        try
        {
            var writer = new SettingsWriter(settings, release);
            foreach (string warning in writer.Warnings)
                call.Terminal.ErrorStream.WriteLine(warning);
            string directory = Path.Combine(target, "fixtures"), path = Path.Combine(directory, "etcd.env");
            var disk = FileDisk.Create();
            disk.CreateDirectoryWithParents(directory);
            disk.Replace(path, Encoding.UTF8.GetBytes(writer.EnvironmentFile()));
            return $"Start etcd {release} with the variables in {path} instead of the configuration file";
        }
        catch (MigrationException error)
        {
            call.Terminal.ErrorStream.WriteLine($"Warning: no settings were written, because {error.Message}");
            return $"Start etcd {release} on it only with settings that restrict access as this member's did";
        }
    }
}
