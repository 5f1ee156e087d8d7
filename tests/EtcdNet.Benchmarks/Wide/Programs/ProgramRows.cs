namespace EtcdNet.Benchmarks.Wide.Programs;

/// <summary>The rows for commands, the .NET client and the embedded member.</summary>
internal static class ProgramRows
{
    public static IEnumerable<WideRow> All =>
    [
        .. Keys([.. KeyCommands.All, .. KeyCommands.Coordination], new("small", 100, ValueBytes: 256, Repeats: 10)),
        .. Keys(KeyCommands.All, new("large", Keys: 20_000, ValueBytes: 1000, Repeats: 1)),
        .. Backups(BackupCommands.All, new("small", Keys: 1000, ValueBytes: 256, Repeats: 2)),
        .. Backups(BackupCommands.All, new("large", Keys: 5000, ValueBytes: 20_000, Repeats: 1)),
        .. Backups(BackupCommands.Basic, new("million", Keys: 1_000_000, ValueBytes: 256, Repeats: 1)),
        .. LibraryRows.Client,
        // These are last, because an embedded member leaves its memory in this process.
        .. LibraryRows.Embedded,
    ];

    private static IEnumerable<WideRow> Keys(IEnumerable<CommandRow> rows, Input input) =>
        rows.Select(row => row.For("Key commands", "command", input));

    private static IEnumerable<WideRow> Backups(IEnumerable<CommandRow> rows, Input input) =>
        rows.Select(row => row.For("Backup commands", "backup", input));
}
