using EtcdNet.Hosting.Common;
using EtcdNet.Hosting.Configuration.Flags;

namespace EtcdNet.Host.Commands;

/// <summary>The flags that locate a stopped member's data. They are the same as the server's.</summary>
internal static class StoppedMemberFlags
{
    public static Flag[] All { get; } =
    [
        Command.Flag("data-dir", FlagKind.Text, "", "Data directory of the member. Required."),
        Command.Flag("wal-dir", FlagKind.Text, "", "Directory of its write-ahead log, if it runs with --wal-dir."),
    ];

    /// <summary>Returns the data directory and the WAL directory, if any.</summary>
    public static (string Data, string? Log) Read(FlagValues flags) => flags.Text("data-dir") is { Length: > 0 } data
        ? (data, flags.Text("wal-dir") is { Length: > 0 } log ? log : null)
        : throw new ConfigurationException("--data-dir is required", exitCode: 2);
}
