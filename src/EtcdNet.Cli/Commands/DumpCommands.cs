using EtcdNet.Cli.Undo;
using EtcdNet.Configuration.Flags;
using EtcdNet.Operations.Migration;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Snapshots;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet dump</c>.</summary>
internal static partial class DumpCommands
{
    private static Flag ToRevision { get; } =
        Command.Flag("to-revision", FlagKind.UInt, "0", "The revision to read; the latest one if omitted.");

    public static Command Dump { get; } = BulkCall.Define("dump", "PREFIX [FILE]", """
        Writes the keys with a prefix, at one revision, as readable JSON.
        FILE must not exist. Without it, the keys go to standard output. The prefix "" selects all keys. With --source,
        it needs no cluster.
        """, DumpAsync,
    [
        ToRevision,
        Command.Flag("rev", FlagKind.UInt, "0", "The same as --to-revision."),
        Command.Switch("stable", "Omit the revision, so that the same keys always give the same bytes."),
        .. KeySource.Flags,
    ]);

    private static async Task DumpAsync(BulkCall call)
    {
        string? path = call.FileOf(1);
        // After an accident, an earlier dump may be the only copy of the keys.
        if (Path.Exists(path))
            throw new IOException($"{path} already exists and is not overwritten");
        if (call.Revision("rev") is { } given)
        {
            if (call.Flags.IsGiven(ToRevision.Name))
                throw CommandArguments.Wrong("--rev and --to-revision cannot be combined");
            call.Flags.Set(ToRevision, $"{given}");
        }
        using KeySource? source = KeySource.Of(call);
        SourceState? state = source is null ? null : await source.ReadAsync([], (restored, histories) =>
            LocationRestore.Describe(call.Log, source.Target!, restored, histories)).ConfigureAwait(false);
        // The new dump will name the prefix, which allows deletions.
        if (source?.Dump?.FindGap(call.Prefix) is { } gap)
        {
            throw new IOException(
                $"the dump {source.Name} may lack keys with this prefix, because {gap}. 'etcdnet load' accepts it");
        }
        long revision = state?.Revision ?? await call.RevisionOrCurrentAsync(ToRevision.Name).ConfigureAwait(false);
        if (path is not null || !call.Call.Terminal.OutputStream.IsTerminal)
            call.Progress.Begin("reading the keys");
        else
            call.Progress.End();
        Task<long> WriteAsync(Action<ReadOnlyMemory<byte>> write) => DumpWriter.WriteAsync(
            state?.Scan() ?? call.Cluster.ScanAsync(call.Prefix, revision), call.Prefix,
            call.Flags.Bool("stable") ? 0 : revision, write);
        long count = await (path is null ? WriteAsync(call.Call.Terminal.WriteRaw) : SaveAsync(path, WriteAsync))
            .ConfigureAwait(false);
        call.Progress.End();
        call.Note($"Keys dumped{(revision > 0 ? $" at revision {revision}" : "")}: {count}.");
    }

    /// <summary>Writes a private file, which gets its name only once it is complete.</summary>
    private static async Task<long> SaveAsync(string path, Func<Action<ReadOnlyMemory<byte>>, Task<long>> write)
    {
        // The slow part goes to an unlinked file, which not even kill -9 leaves behind.
        using FileStream scratch = ScratchFile.Create(Path.GetDirectoryName(path)!, "the keys");
        long count = await write(bytes => scratch.Write(bytes.Span)).ConfigureAwait(false);
        Publish(scratch, path);
        return count;
    }

    private static void Publish(FileStream content, string path)
    {
        FileDisk disk = FileDisk.Create();
        string partial = $"{path}.{Environment.ProcessId}.part";
        using var cleanup = new ExitCleanup(() => File.Delete(partial));
        using (IDiskFile file = disk.Open(partial, DiskOpenMode.Create))
        {
            byte[] buffer = new byte[1 << 20];
            content.Position = 0;
            while (content.Read(buffer) is > 0 and var read)
                file.Write(content.Position - read, buffer.AsSpan(0, read));
            file.Sync();
        }
        File.Move(partial, path, overwrite: false);
        disk.SyncDirectory(Path.GetDirectoryName(path)!);
    }
}
