using EtcdNet.Cli.Commands.Admin;

namespace EtcdNet.Cli.Commands;

/// <summary>Commands that the help lists under one heading.</summary>
internal sealed record CommandGroup(string Title, IReadOnlyList<Command> Commands);

/// <summary>The list of all commands.</summary>
internal static class CommandTable
{
    /// <summary>The groups, in the order in which the help shows them.</summary>
    public static IReadOnlyList<CommandGroup> Groups { get; } =
    [
        new("Keys",
        [
            PutCommand.Definition, GetCommand.Definition, DelCommand.Definition, TxnCommand.Definition,
            WatchCommand.Definition, LsCommand.Definition, HistoryCommand.Definition,
        ]),
        new("Diagnostics",
        [
            StatusCommand.Definition, DoctorCommand.Definition, UsageCommand.Definition, HealthCommand.Definition,
        ]),
        new("Backup and recovery",
        [
            SaveCommand.Definition, SnapshotListCommand.Definition, SnapshotStatusCommand.Definition,
            VerifyCommand.Definition, RestoreCommand.Definition, ExportCommand.Definition, RecoverCommand.Definition,
        ]),
        new("Undo and copy", [DiffCommand.Definition, RevertCommand.Definition, DumpCommands.Dump, DumpCommands.Load]),
        new("Migration", [MigrateCommands.Plan, MigrateConfigCommand.Definition, MigrateCommands.Run]),
        new("Members", MemberCommands.All),
        new("Users and roles", [.. UserCommands.All, .. RoleCommands.All]),
        new("Leases and locks", [.. LeaseCommands.All, .. LockCommands.All]),
        new("Maintenance", [.. EndpointCommands.All, .. MaintenanceCommands.All, .. CheckCommands.All]),
        new("Setup",
        [
            .. SetupCommands.All,
            ConfigCheckCommand.Definition, LocalClusterCommand.Definition, ScaleDownCommand.Definition,
            VersionCommand.Definition, ManualCommands.Completion, ManualCommands.Man,
        ]),
    ];

    /// <summary>The commands of all groups.</summary>
    public static IReadOnlyList<Command> All { get; } = [.. Groups.SelectMany(static group => group.Commands)];
}
