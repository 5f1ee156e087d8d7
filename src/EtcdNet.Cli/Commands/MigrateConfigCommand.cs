using System.Diagnostics;
using System.Text;
using EtcdNet.Cli.Migration;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet migrate config</c>.</summary>
internal static class MigrateConfigCommand
{
    public static Command Definition { get; } = new("migrate config", "", """
        Writes the settings of the member that runs on this host for the program that it will move to.
        It prints an environment file. With --unit, it writes a systemd drop-in instead, which also sets the user.
        """,
    [
        .. MigrateCommands.TargetFlags("", "Program to move to: etcdnet or etcd. Required."),
        Command.Flag("data-dir", FlagKind.Text, "", "Data directory of the running member. Required."),
        Command.Flag("unit", FlagKind.Text, "", "The systemd unit of the new program."),
    ], RunAsync);

    private static async Task<int> RunAsync(CommandCall call)
    {
        MigrationGoal goal = MigrateCommands.ReadTarget(call.Flags);
        if (goal is { Target: MigrationGoal.Etcd, EtcdRelease: null })
            throw new ConfigurationException("--to etcd needs --etcd-version", exitCode: 2);
        var location = new MemberLocation(MigrateCommands.Required(call.Flags, "data-dir"), null);
        ServerLaunch running = await ServerLaunch.OfRunningAsync(location).ConfigureAwait(false)
            ?? throw new ConfigurationException($"no server process is visible on {location.Root}; this command needs "
                + "Linux, root or the member's user, and a running member outside a container");
        try
        {
            FlagValues settings = running.ReadSettings(goal.Source);
            if (!Paths.Contains(settings.Text("data-dir"), location.Member))
                throw new MigrationException("the member's configuration has changed since it started");
            var writer = new SettingsWriter(settings, goal.EtcdRelease);
            foreach (string warning in writer.Warnings)
                call.Terminal.ErrorStream.WriteLine(warning);
            if (call.Flags.Text("unit") is [_, ..] unit)
                call.Terminal.OutputStream.WriteLine(await InstallAsync(unit, running, writer).ConfigureAwait(false));
            else
                await call.Terminal.Output.WriteAsync(writer.EnvironmentFile()).ConfigureAwait(false);
            return 0;
        }
        catch (Exception error) when (error is MigrationException or IOException or UnauthorizedAccessException)
        {
            throw new ConfigurationException(error.Message);
        }
    }

    private static async Task<string> InstallAsync(string name, ServerLaunch running, SettingsWriter writer)
    {
        SystemdUnit unit = await SystemdUnit.ShowAsync(name).ConfigureAwait(false)
            ?? throw new MigrationException($"systemctl cannot show {name}");
        if (unit.IsRunning)
            throw new MigrationException($"{unit.Name} is running; name the stopped unit of the new program");
        if (!ServerLaunch.IsServer(unit.Executable))
            throw new MigrationException(unit.Obstacle ?? $"{unit.Name} does not start etcd or etcdnet directly");
        // The server's user controls this name, and must not be able to add lines to a unit.
        if (running.Directory.Any(static c => char.IsControl(c) || c == '\\'))
            throw new MigrationException("the name of the member's working directory cannot be used in a unit");
        // The name sorts after override.conf, which systemctl edit writes.
        string path = $"/etc/systemd/system/{unit.Name}.d/zz-migrated.conf";
        string text = writer.DropIn(running, unit.Executable);
        if (File.Exists(path) && await File.ReadAllTextAsync(path).ConfigureAwait(false) != text)
            throw new MigrationException($"{path} exists with other settings; edit or delete it");
        var disk = FileDisk.Create();
        disk.CreateDirectoryWithParents(Path.GetDirectoryName(path)!);
        disk.Replace(path, Encoding.UTF8.GetBytes(text));
        return await ServerLaunch.CaptureAsync(new ProcessStartInfo("systemctl", ["daemon-reload"]))
            .ConfigureAwait(false) is (0, _)
                ? $"Wrote {path}. It replaces the unit's own configuration, so change settings there."
                : throw new MigrationException($"wrote {path}, but systemctl daemon-reload failed");
    }
}
