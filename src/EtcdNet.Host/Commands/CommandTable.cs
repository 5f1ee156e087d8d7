namespace EtcdNet.Host.Commands;

/// <summary>The list of all commands.</summary>
internal static class CommandTable
{
    /// <summary>The commands, in the order in which the help shows them.</summary>
    public static IReadOnlyList<Command> All { get; } =
        [SaveCommand.Definition, StatusCommand.Definition, VerifyCommand.Definition, RestoreCommand.Definition, ExportCommand.Definition, RecoverCommand.Definition,
            ConfigCheckCommand.Definition, HealthCommand.Definition, LocalClusterCommand.Definition, VersionCommand.Definition,
            ManualCommands.Completion, ManualCommands.Man];
}
