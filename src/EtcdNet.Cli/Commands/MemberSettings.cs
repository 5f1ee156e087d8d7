using System.Runtime.CompilerServices;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Cli.Commands;

/// <summary>
/// The configuration file that a command's <c>--config-file</c> names. A flag overrides the file's setting of the same
/// name. As for the server, the file replaces all <c>ETCD_*</c> variables.
/// </summary>
/// <param name="File">The path of the file.</param>
/// <param name="Values">The settings of a server that starts with it.</param>
internal sealed record MemberSettings(string File, FlagValues Values)
{
    // The file may be a pipe, which can be read only once.
    private static readonly ConditionalWeakTable<FlagValues, MemberSettings> s_read = [];

    /// <summary>The flag that names the file.</summary>
    public static Flag Flag { get; } = Command.Flag("config-file", FlagKind.Text, "",
        "The member's configuration file. It supplies the settings that no flag gives, instead of ETCD_* variables.");

    /// <summary>Whether the file enables automatic joining.</summary>
    public bool HasJoin => Values.Text("etcdnet-join").Length > 0;

    /// <summary>
    /// Rewords the errors of a command that has read a file. Code that is shared with the server names its flags,
    /// which a server with a file ignores.
    /// </summary>
    public static Func<CommandCall, Task<int>> NamingKeys(Func<CommandCall, Task<int>> run) => async call =>
    {
        HashSet<string> keys = [.. FlagTable.ByName.Keys.Where(name => !call.Flags.IsGiven(name))];
        try
        {
            return await run(call).ConfigureAwait(false);
        }
        catch (Exception error) when (
            error is DataDirectoryException or WalCorruptedException or ConfigurationException { ExitCode: 1 }
            && s_read.TryGetValue(call.Flags, out MemberSettings? settings))
        {
            keys.IntersectWith(FlagMentions.Find(error.Message).Select(static flag => flag.Name));
            if (keys.Count == 0)
                throw;
            string text =
                FlagMentions.Replace(error.Message, flag => keys.Contains(flag.Name) ? flag.Name : $"--{flag.Name}");
            string names = string.Join(", ", keys.Order(StringComparer.Ordinal));
            throw new ExitException(1, $"{text}\nThe member reads {names} from {settings.File}");
        }
    };

    /// <summary>Reads the file. Returns null if the flag is not given.</summary>
    /// <exception cref="ConfigurationException">The file is unreadable or invalid.</exception>
    public static MemberSettings? Read(CommandCall call)
    {
        if (!call.Flags.IsGiven(Flag.Name))
            return null;
        // An empty shell variable must not select the built-in defaults.
        if (call.Flags.Text(Flag.Name).Length == 0)
            throw CommandArguments.Wrong("--config-file must not be empty");
        var loader = new ConfigurationLoader(call.Flags, call.Terminal.Environment, Serilog.Core.Logger.None);
        return s_read.GetValue(call.Flags, _ => new MemberSettings(loader.Path, loader.Read()));
    }

    /// <summary>Returns the member's backup destination, in the form of a command's argument.</summary>
    /// <exception cref="ConfigurationException">The file does not determine one destination.</exception>
    public string FindBackups()
    {
        string bucket = Values.Text("backup-s3-bucket");
        if (bucket.Length > 0 && !bucket.StartsWith("s3://", StringComparison.OrdinalIgnoreCase))
            bucket = "s3://" + bucket;
        return (Values.Text("backup-dir"), bucket) switch
        {
            ("", "") => throw CommandArguments.Wrong($"{File} has no backup destination; name the backups"),
            ("", _) => bucket,
            (_, "") => Absolute("backup-dir", "the backups' location"),
            var (directory, _) => throw CommandArguments.Wrong(
                $"{File} has two backup destinations; name {directory} or {bucket}"),
        };
    }

    /// <summary>Sets <c>--data-dir</c> and <c>--wal-dir</c> if they are missing.</summary>
    /// <exception cref="ConfigurationException">The file does not determine a directory.</exception>
    public void CompleteDirectories(FlagValues flags)
    {
        if (!flags.IsGiven("data-dir"))
            flags.Set(flags.Find("data-dir")!, Absolute("data-dir", "--data-dir"));
        if (flags.Text("data-dir").Length == 0)
            throw CommandArguments.Wrong("--data-dir must not be empty");
        if (flags.IsGiven("wal-dir") || Values.Text("wal-dir").Length == 0)
            return;
        // A command that works on a copy must not change the original's WAL.
        if (!IsDataDirectory(flags.Text("data-dir")))
            throw CommandArguments.Wrong($"--wal-dir is required because --data-dir is not that of {File}");
        flags.Set(flags.Find("wal-dir")!, Absolute("wal-dir", "--wal-dir"));
    }

    /// <summary>Whether a server that starts with the file, in this working directory, uses a data directory.</summary>
    public bool IsDataDirectory(string path) => IsDataDirectory(Values, path);

    /// <summary>Whether a server with the given settings uses a data directory.</summary>
    public static bool IsDataDirectory(FlagValues server, string path) =>
        Paths.AreEqual(FullPath(path), FullPath(OptionsReader.DataDirectory(server)));

    private static string FullPath(string path) => Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));

    private string Absolute(string key, string argument) => Path.IsPathRooted(Values.Text(key))
        ? Values.Text(key)
        : throw CommandArguments.Wrong($"{argument} is required because {File} has no absolute path for {key}, and "
            + "the server may have another working directory");
}
