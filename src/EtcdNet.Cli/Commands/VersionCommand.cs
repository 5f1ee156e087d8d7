using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet version</c>.</summary>
internal static class VersionCommand
{
    public static Command Definition { get; } = new("version", "", "Shows the version, like --version.",
    [
        Command.Flag("write-out", FlagKind.Choice, "simple", "Output format: simple or json.") with { Choices = ["simple", "json"] },
    ], Run);

    private static Task<int> Run(CommandCall call)
    {
        call.Terminal.Output.Write(call.Flags.Text("write-out") == "json" ? Versions.Json() + "\n" : Versions.Text());
        return Task.FromResult(0);
    }
}
