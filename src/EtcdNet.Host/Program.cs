using System.Collections;
using System.Runtime;
using System.Runtime.InteropServices;
using EtcdNet.Host.Commands;
using EtcdNet.Hosting;
using EtcdNet.Hosting.Common;
using EtcdNet.Hosting.Configuration.Options;
using EtcdNet.Hosting.Observability;
using EtcdNet.Hosting.Platform;
using Serilog.Events;

var environment = new Dictionary<string, string>(StringComparer.Ordinal);
foreach (DictionaryEntry variable in Environment.GetEnvironmentVariables())
    environment[(string)variable.Key] = (string?)variable.Value ?? "";

HomeDirectory.EnsureKnown();
bool isCommand = CommandRunner.IsCommand(args);
if (!isCommand || args[0] == LocalClusterCommand.Definition.Name)
{
    // Undo an inherited "ignore" setting for these signals. This must precede any use of the console, which makes the
    // runtime read the signal dispositions.
    IgnoredSignals.Restore(PosixSignal.SIGTERM);
    IgnoredSignals.Restore(PosixSignal.SIGINT);
}
if (isCommand)
    return await CommandRunner.RunAsync(args, new CommandTerminal(environment, Console.In, Console.Out, Console.Error));
TimeSlice.Shorten();
CommandLineResult result = CommandLine.Run(args, environment, Console.Out, Console.Error);
if (result.Options is not { } options)
    return result.ExitCode;
using ServerLog? log = OpenLog(options);
if (log is null)
    return 1;
using var signals = new ShutdownSignals(environment.ContainsKey(ShutdownSignals.ParentVariable) ? Console.OpenStandardInput() : null);
using PosixSignalRegistration? hangup = log.ReopenOnHangup();
using Timer? collections = BackgroundGcKeepAlive.Keep(GCSettings.LatencyMode);
return await new Daemon(options, log).RunAsync(new ServiceProcess(signals));

static ServerLog? OpenLog(EtcdOptions options)
{
    try
    {
        return ServerLog.Open(options);
    }
    catch (Exception error) when (error is ConfigurationException or IOException or UnauthorizedAccessException)
    {
        using var stderr = ServerLog.ToWriter(Console.Error, LogEventLevel.Information);
        stderr.Logger.ForContext("log-outputs", options.LogOutputs).ForContext("error", error.Message).Fatal("failed to open the log");
        return null;
    }
}
