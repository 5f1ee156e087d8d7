using EtcdNet.Cli.ConfigCheck;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet config check</c>.</summary>
internal static class ConfigCheckCommand
{
    public static Command Definition { get; } = new("config check", "", """
        Shows the settings a server would start with, where each comes from, and any problems with them.
        Run it with the server's environment, and put 'config check' in front of the server's flags.
        It writes no files, opens no ports and shows no passwords. Run it as the server's user, so that it can read the same files.

        Exit codes:
          0  the configuration is good
          1  the server would not start
          2  invalid flags: one is unknown or has a malformed value
          3  the server would start, but there are warnings
        """,
    [
        Command.Flag("write-out", FlagKind.Choice, "simple", "Output format: simple or json.") with { Choices = ["simple", "json"] },
        Command.Flag("show-defaults", FlagKind.Bool, "false", "Also show settings left at their defaults."),
    ], Run)
    {
        TakesServerFlags = true,
    };

    private static Task<int> Run(CommandCall call)
    {
        bool isJson = call.Flags.Take("write-out") == "json";
        bool withDefaults = GoValue.Bool(call.Flags.Take("show-defaults"));
        ConfigurationReport report = ConfigurationReport.Of(call.Flags, call.Terminal.Environment, withDefaults);
        call.Terminal.Output.Write(isJson ? ReportFormatter.Json(report) : ReportFormatter.Plain(report));
        return Task.FromResult(report.ExitCode);
    }
}
