using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Logging;
using EtcdNet.Observability;
using Serilog;
using Serilog.Events;

namespace EtcdNet.Hosting;

/// <summary>The result of parsing the command line: options to start with, or an exit code.</summary>
/// <param name="Options">The validated options, or null.</param>
/// <param name="ExitCode">The exit code if there are no options.</param>
public sealed record CommandLineResult(EtcdOptions? Options, int ExitCode)
{
    /// <summary>Where the options came from.</summary>
    internal ConfigurationSource? Source { get; init; }
}

/// <summary>
/// Turns arguments and environment variables into validated options or an exit code. It reads the files that they name,
/// but changes nothing.
/// </summary>
public static class CommandLine
{
    /// <summary>
    /// Reads and validates the configuration. Help and version go to <paramref name="stdout"/>.
    /// <paramref name="stderr"/> receives usage errors as text, and warnings and other errors as JSON log lines.
    /// <paramref name="introduction"/> returns the part of the help that precedes the flags.
    /// </summary>
    public static CommandLineResult Run(
        IReadOnlyList<string> args, IReadOnlyDictionary<string, string> environment,
        TextWriter stdout, TextWriter stderr, Func<string>? introduction = null)
    {
        using var serverLog = ServerLog.ToWriter(stderr, LogEventLevel.Information);
        var log = serverLog.Logger.ForContext(typeof(CommandLine));
        try
        {
            var values = new FlagValues();
            if (ArgumentParser.Parse(args, values))
                return Print(stdout, Usage.Full(introduction?.Invoke() ?? Usage.Synopsis));
            if (values.Bool("version")) return Print(stdout, Versions.Text());
            log = WarnAboutIgnored(new ConfigurationLoader(values, environment, log), log);
            var loader = new ConfigurationLoader(values, environment, log);
            return new CommandLineResult(loader.Load(), 0) { Source = new(args, environment, loader) };
        }
        catch (ConfigurationException error) when (error.ExitCode == 2)
        {
            stderr.WriteLine(error.Message);
            stderr.Write(Usage.Synopsis);
            return new CommandLineResult(null, 2);
        }
        catch (ConfigurationException error)
        {
            Report(error, log);
            return new CommandLineResult(null, error.ExitCode);
        }
    }

    /// <summary>Logs a configuration error as etcd does, with passwords redacted.</summary>
    public static void Report(ConfigurationException error, ILogger log) =>
        log.With((error.FieldName, Redactor.Of(error.Message)))
            .Write(error.IsFatal ? LogEventLevel.Fatal : LogEventLevel.Warning, error.LogMessage);

    /// <summary>Names what a configuration file overrides, and returns a log that also names its keys.</summary>
    private static ILogger WarnAboutIgnored(ConfigurationLoader loader, ILogger log)
    {
        if (loader.Ignored.ToArray() is [_, ..] ignored)
        {
            log.With(("ignored", ignored), ("path", loader.Path)).Warning(
                "ignoring flags and environment variables, because there is a configuration file; set them there");
        }
        return log.ForContext(new ConfigurationKeyEnricher(loader.Path));
    }

    private static CommandLineResult Print(TextWriter stdout, string text)
    {
        stdout.Write(text);
        return new CommandLineResult(null, 0);
    }
}
