using EtcdNet.Cli.Undo;
using EtcdNet.Configuration.Flags;
using EtcdNet.Operations.Migration;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Snapshots;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet dump</c> and <c>etcdnet load</c>.</summary>
internal static class DumpCommands
{
    public static Command Dump { get; } = BulkCall.Define("dump", "PREFIX [FILE]", """
        Writes the keys with a prefix, at one revision, as readable JSON.
        Without FILE, it writes to standard output. The prefix "" selects all keys.
        """, DumpAsync, Command.Flag("rev", FlagKind.UInt, "0", "The revision to read; the current one if omitted."));

    public static Command Load { get; } = BulkCall.Define("load", "[FILE]", """
        Writes the keys from the output of dump or of etcdctl get -w json.
        Without FILE, it reads standard input. It checks the whole input before the first write, deletes nothing and
        can be repeated. A large load is not atomic. Without --leases, it leaves out keys with leases and then fails.
        """, LoadAsync,
    [
        Command.Switch("overwrite", "Allow changes to existing keys."),
        Command.Switch("empty-values", "Accept output of etcdctl in which all values are empty."),
        Command.Switch("skip-encoding-check", "Accept input whose text was garbled by a wrong code page."),
        .. BulkCall.WriteFlags,
    ]);

    private static async Task DumpAsync(BulkCall call)
    {
        string? path = FileOf(call, 1);
        long revision = await call.RevisionOrCurrentAsync("rev").ConfigureAwait(false);
        if (path is not null || !call.Call.Terminal.OutputStream.IsTerminal)
            call.Progress.Begin("reading the keys");
        Task<long> WriteAsync(Action<ReadOnlyMemory<byte>> write) =>
            DumpWriter.WriteAsync(call.Cluster.ScanAsync(call.Prefix, revision), revision, write);
        long count = await (path is null ? WriteAsync(call.Call.Terminal.WriteRaw) : SaveAsync(path, WriteAsync))
            .ConfigureAwait(false);
        call.Progress.End();
        call.Note($"Keys dumped at revision {revision}: {count}.");
    }

    /// <summary>Writes a private file, which gets its name only once it is complete.</summary>
    private static async Task<long> SaveAsync(string path, Func<Action<ReadOnlyMemory<byte>>, Task<long>> write)
    {
        // After an accident, an earlier dump may be the only copy of the keys.
        if (Path.Exists(path))
            throw new IOException($"{path} already exists and is not overwritten");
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

    private static async Task LoadAsync(BulkCall call)
    {
        using Stream raw = FileOf(call, 0) is { } path ? File.OpenRead(path)
            : Console.IsInputRedirected && call.Call.Terminal.RawInput is { } piped ? piped
            : throw CommandArguments.Wrong("name a file, or pipe a dump into this command");
        using Stream input = await DumpReader.DecodeAsync(raw).ConfigureAwait(false);
        using WritePlan plan = call.CreatePlan();
        var reader = new DumpReader(input);
        call.Progress.Begin("comparing the keys");
        await call.Cluster.CompareAsync(reader.Read(), plan.AddAsync).ConfigureAwait(false);
        call.Note($"Keys in the input: {reader.Count}.");
        if (reader.IsGarbled && !call.Flags.Bool("skip-encoding-check"))
        {
            throw new IOException("the text in the input was garbled by a wrong code page, as in PowerShell's > and |. "
                + "Use the original dump, or jq with -a. If the text is right, add --skip-encoding-check");
        }
        if (reader.MayLackValues && !call.Flags.Bool("empty-values"))
            throw new IOException("the input has no values, as with --keys-only. If that is right, add --empty-values");
        if (reader.IsPartial)
            call.Note("Warning: the input was read with a limit, and does not have all keys of its range.");
        if (call.Show(plan))
        {
            if (plan.Counts.Changed > 0 && !call.Flags.Bool("overwrite"))
                throw new IOException("the plan changes existing keys, which needs --overwrite. Nothing was changed");
            await call.ApplyAsync(plan).ConfigureAwait(false);
        }
        // A script must learn that keys of its input are missing, unless it has chosen that.
        if (plan.LeftOut > 0 && !call.Flags.IsGiven("leases"))
        {
            throw new IOException($"keys left out because of their leases: {plan.LeftOut}. Use --leases skip to accept "
                + "that, or --leases keep or detach to write them");
        }
    }

    /// <summary>Returns the file in an optional argument; null for a standard stream.</summary>
    private static string? FileOf(BulkCall call, int index) => call.Call.Words.ElementAtOrDefault(index) switch
    {
        null or "-" => null,
        var path when path.Length == 0 || Directory.Exists(path) =>
            throw CommandArguments.Wrong($"\"{path}\" is not a file name"),
        var path => Path.GetFullPath(path),
    };
}
