using EtcdNet.Cli.Terminal;
using EtcdNet.Configuration.Flags;
using EtcdNet.Core.Calls;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Progress;
using EtcdNet.Storage.Snapshots;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet snapshot verify</c>.</summary>
internal static class VerifyCommand
{
    public static Command Definition { get; } = new("snapshot verify", "FILE", """
        Reads a whole snapshot file and reports whether it can be restored.
        Checks the SHA-256 stored in the file, every page, and every key, lease, user and role.
        The exit code is 1 if anything is wrong.
        FILE may be compressed with gzip or zip; - reads standard input.
        """,
    [
        Command.Flag("skip-hash-check", FlagKind.Bool, "false",
            "Skip the SHA-256 check; needed for a database copied from an etcd data directory (member/snap/db)."),
    ], Run);

    private static Task<int> Run(CommandCall call)
    {
        string path = call.Words[0];
        var progress = new ProgressMeter();
        using var display = new ProgressDisplay(call.Terminal.ErrorStream, progress, TimeProvider.System);
        using SnapshotFile file = SnapshotInput.Open(path, Path.GetTempPath(), progress);
        IReadOnlyList<string> problems = SnapshotCheck.Run(file, needsChecksum: !call.Flags.Bool("skip-hash-check"));
        if (problems.Count > 0)
        {
            display.Dispose();
            foreach (string problem in problems)
                call.Terminal.ErrorStream.WriteDataLine($"{path}: {problem}");
            NextStep.Write(call.Terminal.ErrorStream, "use another backup, or save one with 'etcdnet snapshot save'.");
            return Task.FromResult(1);
        }
        SnapshotStatus status = SnapshotStatus.Of(file.BeginPass("finding the revision"));
        progress.End();
        call.Terminal.OutputStream.WriteDataLine(
            $"{path} is valid: revision {status.Revision}, {ByteSize.Text(status.TotalSize)}");
        string arguments = NextStep.Quote(path) + (file.HasChecksum ? "" : " --skip-hash-check");
        NextStep.Write(call.Terminal.ErrorStream, $"to restore it, run: etcdnet snapshot restore {arguments} "
            + "--data-dir DIR (or --config-file FILE, if the member has one)");
        return Task.FromResult(0);
    }
}
