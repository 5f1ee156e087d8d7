using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Observability;
using Serilog.Events;

namespace EtcdNet.Cli.Commands;

/// <summary>The flags that locate a stopped member's data. They are the same as the server's.</summary>
internal static class StoppedMemberFlags
{
    public static Flag[] All { get; } =
    [
        MemberSettings.Flag with { Help = "The member's configuration file, for the directories that no flag gives." },
        Command.Flag("data-dir", FlagKind.Text, "", "Data directory of the member. Required without --config-file."),
        Command.Flag("wal-dir", FlagKind.Text, "", "Directory of its write-ahead log, if it runs with --wal-dir."),
    ];

    /// <summary>Returns the data directory and the WAL directory, if any.</summary>
    public static (string Data, string? Log) Read(CommandCall call)
    {
        MemberSettings.Read(call)?.CompleteDirectories(call.Flags);
        if (call.Flags.Text("data-dir") is not { Length: > 0 } data)
            throw CommandArguments.Wrong("--data-dir is required without --config-file");
        using var warnings = ServerLog.ToWriter(call.Terminal.Error, LogEventLevel.Warning);
        StrayValidator.CheckFlags(call.Flags, data, warnings.Logger);
        return (data, call.Flags.Text("wal-dir") is { Length: > 0 } log ? log : null);
    }

    /// <summary>Runs a command on those directories, and keeps the owner of their files.</summary>
    public static Func<CommandCall, Task<int>> Bind(Func<CommandCall, string, string?, int> run) => call =>
    {
        (string data, string? log) = Read(call);
        try
        {
            return Task.FromResult(run(call, data, log));
        }
        finally
        {
            FileOwnership.Keep(data, log, call.Terminal.Error);
        }
    };
}
