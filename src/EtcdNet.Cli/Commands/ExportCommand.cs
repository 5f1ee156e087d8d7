using EtcdNet.Cli.Terminal;
using EtcdNet.Core.Versioning;
using EtcdNet.Operations.Migration;
using EtcdNet.Storage.Progress;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet export</c>.</summary>
internal static class ExportCommand
{
    public static Command Definition { get; } = new("export", "TARGET", """
        Converts the data directory of a stopped member for etcd 3.5 or later.
        Started on TARGET with the member's flags, etcd continues as the same member of the same cluster. The data directory is left unchanged; never
        start both: they would vote twice.
        """, StoppedMemberFlags.All, StoppedMemberFlags.Bind(Run));

    private static int Run(CommandCall call, string data, string? log)
    {
        string target = call.Words[0];
        var progress = new ProgressMeter();
        using var display = new ProgressDisplay(call.Terminal.ErrorStream, progress, TimeProvider.System);
        ExportedMember member = EtcdExport.Run(data, log, target, progress);
        progress.End();
        if (call.Flags.IsGiven(MemberSettings.Flag.Name))
            FileOwnership.Assign(target, null, call.Terminal.Error);
        call.Terminal.Output.WriteLine($"{target} holds member {member.MemberId:x} of cluster {member.ClusterId:x} ({member.Members} members) at revision {member.Revision}.");
        bool needs37 = EtcdVersion.IsAtLeast37(member.ClusterVersion);
        call.Terminal.Output.WriteLine(
            $"Start etcd {(needs37 ? "3.7" : "3.5")} or later on it with the flags that this member had, "
            + "and never start EtcdNet on its old data again.");
        if (log is not null)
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
}
