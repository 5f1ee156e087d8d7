using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Logging;
using EtcdNet.Core.Persistence;
using Serilog;

namespace EtcdNet.Configuration;

/// <summary>
/// Reports values with <see cref="StrayCharacters"/>, and never corrects them. Such a value is an error if it would
/// name a member's files or root's password for the first time. Otherwise it is used as written, with a warning.
/// </summary>
internal static class StrayValidator
{
    private const string Remove = "correct the setting unless that is intended";

    // The parsers of these values ignore white space, as those of lists do.
    private static readonly string[] s_trimmed =
        ["initial-cluster", "feature-gates", "etcdnet-role", "log-rotation-config-json"];

    /// <summary>Checks the settings of the server, or of a command that works on a member's files.</summary>
    /// <param name="values">The settings.</param>
    /// <param name="dataDirectory">The data directory that they select.</param>
    /// <param name="log">Receives the warnings.</param>
    /// <exception cref="ConfigurationException">A value may hide the member's data or backups.</exception>
    public static void CheckFlags(FlagValues values, string dataDirectory, ILogger log)
    {
        foreach (string name in values.Given.Order(StringComparer.Ordinal))
        {
            if (FlagTable.ByName.GetValueOrDefault(name)
                is not { Status: FlagStatus.Built, Kind: FlagKind.Text or FlagKind.List } flag)
                continue;
            string text = values.Text(name);
            if (flag.Kind == FlagKind.List || s_trimmed.Contains(name))
                text = text.ReplaceLineEndings(" ").Replace('\t', ' ').Trim();
            if (StrayCharacters.Find(text) is not { } stray)
                continue;
            ValueOrigin origin = values.Origin(name);
            string problem = $"{(origin.Source == ValueSource.File ? $"{origin}: {name}" : origin)} {stray}";
            if (name is "name" or "data-dir" or "wal-dir" or "backup-dir")
                CheckLocation(name, text, problem, dataDirectory, log);
            else
                Warn(problem, name == "initial-cluster-token" ? "keep it the same on all members" : Remove, log);
        }
    }

    /// <summary>Checks the name and the password of the first user.</summary>
    /// <exception cref="ConfigurationException">The member may create a user who cannot log in.</exception>
    public static void CheckRoot(EtcdOptions options, ILogger log)
    {
        if (options.Member.Root is not { } root)
            return;
        if (StrayCharacters.Find(root.Name) is { } inName)
            Report($"{RootReader.UserVariable} {inName}", "correct the setting");
        if (StrayCharacters.Find(root.Password) is not { } stray)
            return;
        string problem = $"the password in {root.Source} {stray}";
        if (StrayCharacters.FindInvisible(root.Password) is not null)
            Report(problem, "correct it; a cluster that already has this password keeps it");
        else if (root.Source == RootReader.PasswordVariable)
            Report(problem, $"correct it, or use {RootReader.PasswordFileVariable} if that is intended");
        else
            Warn(problem, Remove, log);

        void Report(string found, string advice)
        {
            if (DataDirectoryProbe.IsIn(options.DataDir)
                ? !root.IsOptional && StoredAuth.WasNeverEnabled(options.DataDir, options.WalDir)
                : options.IsNewCluster || options.Join is not null)
                throw new ConfigurationException($"{found}, which could lock you out; {advice}");
            Warn(found, "correcting the setting does not change a user that the cluster already has", log);
        }
    }

    /// <summary>Prevents an empty start after stray characters were removed from a setting that had them.</summary>
    /// <exception cref="ConfigurationException">The member's data is under the former name.</exception>
    public static void ThrowIfDataHasStrayName(FlagValues values, string dataDirectory)
    {
        if (DefaultDataDirectory.MayHoldMember(dataDirectory))
            return;
        string stem = values.HasText("data-dir") ? dataDirectory : values.Text("name");
        string[] stems = [stem, $"\"{stem}\"", $"'{stem}'"];
        string[] extensions = values.HasText("data-dir") ? [""] : [".etcdnet", ".etcd"];
        if (stems.SelectMany(_ => extensions, WithStrayName).SelectMany(static found => found)
            .FirstOrDefault(DefaultDataDirectory.MayHoldMember) is not { } former)
            return;
        throw new ConfigurationException(
            $"the data directory {dataDirectory} has no member, but {JsonText.Quote(former)}, whose name has stray "
            + "characters, has one; move its contents to the data directory, or remove it to start without data");
    }

    /// <summary>Lists the directories that a value names together with stray characters at its end.</summary>
    private static string[] WithStrayName(string stem, string extension)
    {
        string name = Path.GetFileName(stem);
        try
        {
            string parent = Path.GetFullPath(Path.GetDirectoryName(stem) is [_, ..] given ? given : ".");
            return [.. Directory.EnumerateDirectories(parent, $"{name}*{extension}").Where(path =>
                Path.GetFileName(path)[..^extension.Length] is var found
                && found.StartsWith(name, StringComparison.Ordinal) && found[name.Length..] is var rest
                && (rest.TrimStart() is "" or ['#', ..]) && StrayCharacters.Find(stem + rest) is not null)];
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }

    private static void CheckLocation(string name, string text, string problem, string dataDirectory, ILogger log)
    {
        if (DefaultDataDirectory.MayHoldMember(dataDirectory) || (name == "backup-dir" && Directory.Exists(text)))
        {
            Warn(problem, "the member's files may be stored under exactly that name, so keep the setting, or stop the "
                + "member and rename them when you correct it", log);
        }
        else if (name != "name" && Path.EndsInDirectorySeparator(text))
        {
            Warn(problem, Remove, log);
        }
        else
        {
            throw new ConfigurationException(
                $"{problem}, and {JsonText.Quote(dataDirectory)} has no member; correct the setting"
                + (name == "name" ? "" : ", or end the path with / if that is its real name"));
        }
    }

    private static void Warn(string problem, string advice, ILogger log) => log
        .With(("problem", problem), ("advice", advice)).Warning("using a value with stray characters as written");
}
