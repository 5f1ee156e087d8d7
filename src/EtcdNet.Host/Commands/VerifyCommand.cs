using EtcdNet.Hosting.Client;
using EtcdNet.Hosting.Configuration.Flags;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Snapshots;

namespace EtcdNet.Host.Commands;

/// <summary><c>etcdnet snapshot verify</c>.</summary>
internal static class VerifyCommand
{
    public static Command Definition { get; } = new("snapshot verify", "FILE", """
        Reads a whole snapshot file and reports whether it can be restored.
        Checks the SHA-256 stored in the file, every page, and every key, lease, user and role. The exit code is 1 if anything is wrong.
        FILE may be compressed with gzip or zip; - reads standard input.
        """,
    [
        Command.Flag("skip-hash-check", FlagKind.Bool, "false", "Skip the SHA-256 check; needed for a database copied from an etcd data directory (member/snap/db)."),
    ], Run);

    private static Task<int> Run(CommandCall call)
    {
        string path = call.Words[0];
        using SnapshotFile file = SnapshotInput.Open(path, Path.GetTempPath());
        IReadOnlyList<string> problems = SnapshotCheck.Run(file, needsChecksum: !call.Flags.Bool("skip-hash-check"));
        foreach (string problem in problems)
            call.Terminal.Error.WriteLine($"{path}: {problem}");
        if (problems.Count > 0)
            return Task.FromResult(1);
        SnapshotStatus status = SnapshotStatus.Of(file.OpenDatabase());
        call.Terminal.Output.WriteLine(
            $"{path} is valid: revision {status.Revision}, {ByteSizeFormatter.Of(status.TotalSize)}");
        return Task.FromResult(0);
    }
}
