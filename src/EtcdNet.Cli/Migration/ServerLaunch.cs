using System.ComponentModel;
using System.Diagnostics;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Runtime;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;

namespace EtcdNet.Cli.Migration;

/// <summary>How a server is started: by a unit, with a file of settings, or as the running member was.</summary>
/// <param name="Origin">Names the source in messages.</param>
/// <param name="Arguments">The arguments, without the program.</param>
/// <param name="Variables">The environment.</param>
/// <param name="Directory">The working directory.</param>
/// <param name="User">The name of the user; empty if it is unknown.</param>
internal sealed record ServerLaunch(
    string Origin, IReadOnlyList<string> Arguments, IReadOnlyDictionary<string, string> Variables, string Directory,
    string User)
{
    private const string Deleted = " (deleted)";
    private static readonly TimeSpan s_toolTimeout = TimeSpan.FromSeconds(60);

    /// <summary>The path of the program; empty if it is unknown.</summary>
    public string Executable { get; init; } = "";

    /// <summary>Whether a unit names <see cref="Executable"/>. Only then may a check run it.</summary>
    public bool IsUnit { get; init; }

    /// <summary>The ID of the running process's group; empty if it is unknown.</summary>
    public string Group { get; init; } = "";

    /// <summary>
    /// Describes the server that has locked a member's data. Returns null if that process is not visible, as outside
    /// Linux or in a container, or if its arguments are not those of a server.
    /// </summary>
    public static async Task<ServerLaunch?> OfRunningAsync(MemberLocation location)
    {
        if (!OperatingSystem.IsLinux())
            return null;
        string member = Paths.Resolve(location.Member);
        try
        {
            // In a container, the same paths mean other files.
            string? process = System.IO.Directory.GetDirectories("/proc").FirstOrDefault(path =>
                HasLockIn(path, member) && DirectoryOwner.DeviceOf($"{path}/root") == DirectoryOwner.DeviceOf("/"));
            if (process is null)
                return null;
            string[] Words(string name) => File.ReadAllText($"{process}/{name}").Split('\0')[..^1];
            string Id(string label) => File.ReadLines($"{process}/status")
                .First(line => line.StartsWith(label, StringComparison.Ordinal)).Split('\t')[2];
            string[] arguments = [.. Words("cmdline").Skip(1)];
            ArgumentParser.Parse(arguments, new FlagValues());
            if (ReadLink(process, "cwd") is var directory && !Path.Exists(directory))
                return null;
            string user = await NameOfUserAsync(Id("Uid:")).ConfigureAwait(false);
            return new ServerLaunch("the running member", arguments, ToVariables(Words("environ")), directory, user)
            {
                Executable = ReadLink(process, "exe").Replace(Deleted, "", StringComparison.Ordinal),
                Group = Id("Gid:"),
            };
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or ConfigurationException)
        {
            return null;
        }
    }

    /// <summary>Describes a server that reads a YAML file, or that gets the variables in an environment file.</summary>
    public static ServerLaunch OfFile(string path, ServerLaunch? running)
    {
        path = Path.GetFullPath(path);
        Dictionary<string, string> variables = ToVariables(ReadEnvironmentFile(path));
        if (!variables.Keys.Any(static name => name.StartsWith("ETCD_", StringComparison.Ordinal)))
            variables = ToVariables([$"ETCD_CONFIG_FILE={path}"]);
        return new ServerLaunch(
            path, [], variables, running?.Directory ?? Environment.CurrentDirectory, running?.User ?? "");
    }

    /// <summary>Returns the <c>NAME=VALUE</c> items of a file. As in systemd, comments may have any encoding.</summary>
    /// <exception cref="InvalidDataException">The file is not text.</exception>
    public static IEnumerable<string> ReadEnvironmentFile(string path) =>
        ShellWords.ReadAssignments(TextFile.Read(path, keepsInvalid: true)).Select(item =>
            item.Contains(TextFile.Invalid) ? throw new InvalidDataException($"{path}: {TextFile.NotText}") : item);

    /// <summary>Converts <c>NAME=VALUE</c> items. The last one of a name counts.</summary>
    public static Dictionary<string, string> ToVariables(IEnumerable<string> assignments)
    {
        Dictionary<string, string> variables = new(StringComparer.Ordinal);
        foreach (string[] parts in assignments.Select(static text => text.Split('=', 2)).Where(p => p.Length == 2))
            variables[parts[0]] = parts[1];
        return variables;
    }

    /// <summary>Returns the name of a user that is given by name or ID, or else the argument.</summary>
    public static async Task<string> NameOfUserAsync(string user) =>
        await CaptureAsync(new ProcessStartInfo("id", ["-nu", "--", user])).ConfigureAwait(false) is (0, var name)
            ? name.Trim()
            : user;

    /// <summary>Runs a short-lived tool. Returns its exit code and output, or null if it cannot be run.</summary>
    public static async Task<(int ExitCode, string Output)?> CaptureAsync(ProcessStartInfo start)
    {
        start.RedirectStandardInput = start.RedirectStandardOutput = start.RedirectStandardError = true;
        try
        {
            using Process process = Process.Start(start)!;
            process.StandardInput.Close();
            using var limit = new CancellationTokenSource(s_toolTimeout);
            try
            {
                string[] output = await Task.WhenAll(
                    process.StandardOutput.ReadToEndAsync(limit.Token),
                    process.StandardError.ReadToEndAsync(limit.Token)).ConfigureAwait(false);
                await process.WaitForExitAsync(limit.Token).ConfigureAwait(false);
                return (process.ExitCode, output[0] + output[1]);
            }
            catch (OperationCanceledException)
            {
                process.Kill(entireProcessTree: true);
                return null;
            }
        }
        catch (Exception error) when (error is Win32Exception or AggregateException)
        {
            return null;
        }
    }

    /// <summary>Returns whether a file is a server itself. A wrapper may add flags, or ignore --version.</summary>
    public static bool IsServer(string executable)
    {
        if (Path.GetFileName(executable) is not (MigrationGoal.Etcd or MigrationGoal.EtcdNet))
            return false;
        try
        {
            using FileStream file = File.OpenRead(executable);
            return file.ReadByte() != '#';
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <summary>Runs a program with the server's user, directory and environment.</summary>
    public Task<(int ExitCode, string Output)?> RunAsync(string program, IEnumerable<string> arguments)
    {
        var start = new ProcessStartInfo(program, arguments) { WorkingDirectory = Directory };
        foreach (string name in start.Environment.Keys.Where(IsSetting).ToArray())
            start.Environment.Remove(name);
        foreach ((string name, string value) in Variables.Where(static variable => IsSetting(variable.Key)))
            start.Environment[name] = value;
        if (Environment.IsPrivilegedProcess && User.Length > 0)
            start.UserName = User;
        return CaptureAsync(start);

        static bool IsSetting(string name) =>
            name.StartsWith("ETCD", StringComparison.Ordinal) || name.StartsWith("AWS_", StringComparison.Ordinal);
    }

    /// <summary>Returns the settings under their current names, with a data directory and with full paths.</summary>
    /// <exception cref="ConfigurationException">A flag, a variable or the configuration file is invalid.</exception>
    public FlagValues ReadSettings(string program)
    {
        var values = new FlagValues();
        ArgumentParser.Parse(Arguments, values);
        if (new ConfigurationLoader(values, Variables, Serilog.Core.Logger.None).Path is [_, ..] file)
            values.Set(FlagTable.ByName["config-file"], Path.GetFullPath(file, Directory));
        values = new ConfigurationLoader(values, Variables, Serilog.Core.Logger.None) { Image = null }.Read();
        RenamedFlags.Resolve(values, Serilog.Core.Logger.None);
        if (values.Text("data-dir").Length == 0)
        {
            string stem = Path.Combine(Directory, values.Text("name"));
            string data = program == MigrationGoal.Etcd ? $"{stem}.etcd" : DefaultDataDirectory.Choose(stem);
            values.Set(FlagTable.ByName["data-dir"], data);
        }
        foreach (string name in values.Given.Where(IsPath).Where(name => values.Text(name).Length > 0).ToArray())
        {
            string path = Path.TrimEndingDirectorySeparator(Path.GetFullPath(values.Text(name), Directory));
            values.Set(FlagTable.ByName[name], path, values.Origin(name));
        }
        return values;

        static bool IsPath(string flag) => FlagTable.ByName[flag].Kind == FlagKind.Text
            && (flag.EndsWith("-file", StringComparison.Ordinal) || flag.EndsWith("-dir", StringComparison.Ordinal));
    }

    /// <summary>Returns a path as the process sees it; empty if the link has vanished.</summary>
    private static string ReadLink(string process, string name)
    {
        string target = new FileInfo($"{process}/{name}").LinkTarget ?? "";
        string root = new FileInfo($"{process}/root").LinkTarget ?? "/";
        return root != "/" && Paths.IsWithin(target, root) ? "/" + target[root.Length..].TrimStart('/') : target;
    }

    private static bool HasLockIn(string process, string directory)
    {
        try
        {
            return char.IsAsciiDigit(Path.GetFileName(process)[0])
                && System.IO.Directory.EnumerateFileSystemEntries($"{process}/fd").Select(Path.GetFileName).Any(fd =>
                    ReadLink(process, $"fd/{fd}") is var target && Path.GetFileName(target) is "db" or "lock"
                    && Paths.IsWithin(target, directory)
                    && File.ReadAllText($"{process}/fdinfo/{fd}")
                        .Contains("\nlock:", StringComparison.Ordinal));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }
}
