using System.Diagnostics;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Configuration;

/// <summary>Starts a server in a temporary directory and stops it as soon as startup has succeeded or failed.</summary>
internal static class ServerStart
{
    // After these lines a server has its data directory and is listening. The test does not wait for other members.
    private const string EtcdRuns = "now serving peer/client/metrics";
    private const string EtcdNetRuns = "serving peer traffic";

    // After this line the settings, certificates and addresses are validated and the IDs are known.
    private const string EtcdNetBegins = "bootstrapping a new cluster";
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(90);

    /// <summary>Starts a server with a configuration and returns the result.</summary>
    public static async Task<ServerAnswer> TryAsync(ServerTarget target, ConfigurationCase configuration, CasePlace place)
    {
        using var directory = new TempDirectory();
        if (configuration.File is { } file)
            await File.WriteAllTextAsync(directory.At("etcd.yml"), place.Fill(file, directory.Path));
        string runs = !target.IsEtcdNet ? EtcdRuns : configuration.Runs ? EtcdNetRuns : EtcdNetBegins;
        using Process process = Start(target, configuration, place, directory.Path);
        string log = "";
        IReadOnlyList<string> listeners = [];
        try
        {
            await Deadline.UntilAsync(HasDecidedAsync, s_limit);
            if (configuration.Runs && !process.HasExited)
                listeners = OpenListeners.Of(process);
        }
        finally
        {
            process.Kill();
            await process.WaitForExitAsync();
        }

        return log.Contains(runs, StringComparison.Ordinal)
            ? new ServerAnswer(true, SettingsReader.Read(log, listeners, directory.Path), log)
            : new ServerAnswer(false, new Dictionary<string, string>(), log);

        async Task<bool> HasDecidedAsync()
        {
            bool hasEnded = process.HasExited;
            log = await ReadLogAsync(directory.Path);
            return hasEnded || log.Contains(runs, StringComparison.Ordinal);
        }
    }

    private static Process Start(ServerTarget target, ConfigurationCase configuration, CasePlace place, string directory)
    {
        var start = new ProcessStartInfo("/bin/sh", ["-c", "exec \"$0\" \"$@\" > output 2>&1", target.Binary, .. configuration.Arguments.Select(text => place.Fill(text, directory))])
        {
            WorkingDirectory = directory,
        };
        InheritedSettings.RemoveFrom(start);
        foreach ((string name, string value) in configuration.Environment)
            start.Environment[name] = place.Fill(value, directory);
        // Otherwise the .NET runtime opens a diagnostics listener.
        start.Environment["DOTNET_EnableDiagnostics"] = "0";
        return Process.Start(start)!;
    }

    /// <summary>Reads the log file, for cases that log to a file.</summary>
    private static async Task<string> ReadLogAsync(string directory)
    {
        string text = "";
        foreach (string path in Directory.EnumerateFiles(directory).Where(static path => Path.GetFileName(path) is "output" or "etcd.log"))
            text += await File.ReadAllTextAsync(path);
        return text;
    }
}
