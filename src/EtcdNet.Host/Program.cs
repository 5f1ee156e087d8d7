using System.Runtime.InteropServices;
using System.Text;
using EtcdNet.Cli;
using EtcdNet.Cli.Commands;
using EtcdNet.Cli.Commands.Admin;
using EtcdNet.Cli.Commands.Etcdctl;
using EtcdNet.Cli.Migration;
using EtcdNet.Cli.Terminal;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Hosting;
using EtcdNet.Observability;
using EtcdNet.Platform;
using Serilog.Events;

IReadOnlyDictionary<string, string> environment = EnvironmentReader.OfProcess();
HomeDirectory.EnsureKnown();
if (args is [LockWatchdog.Name, var mark, var grace])
    return await LockWatchdog.RunAsync(mark, grace);
if (ToolLink.NameOfProcess() is { } tool)
    return await ToolLink.RunAsync(tool, args, environment);
args = CommandRunner.WithCommandFirst(args);
bool isCommand = CommandRunner.IsCommand(args);
if (!isCommand || args[0] == LocalClusterCommand.Definition.Name)
{
    // Undo an inherited "ignore" setting for these signals. This must precede any use of the console, which makes the
    // runtime read the signal dispositions.
    IgnoredSignals.Restore(PosixSignal.SIGTERM);
    IgnoredSignals.Restore(PosixSignal.SIGINT);
}
if (isCommand)
{
    ChildProcess.PrepareSignals(args[0]);
    return await CommandRunner.RunAsync(args, OpenTerminal(environment));
}
TimeSlice.Shorten();
using Timer? trimming = NativeArenas.Limit();
CommandLineResult result = ReadCommandLine(args, environment);
if (result.Options is not { } options)
    return result.ExitCode;
using ServerLog? log = OpenLog(options, result.Source?.File ?? "");
if (log is null)
    return 1;
AppDomain.CurrentDomain.UnhandledException += (_, _) => log.FlushAsync().Wait(ServerLog.DrainTimeout);
if (!await StartupFence.AdmitsAsync(options, environment, log.Logger))
    return 1;
using var signals = new ShutdownSignals(
    environment.ContainsKey(ShutdownSignals.ParentVariable) ? Console.OpenStandardInput() : null);
using PosixSignalRegistration? hangup = log.ReopenOnHangup();
RuntimeHeap.CollectInForegroundIfTiny();
using var heap = HeapLimitMonitor.Start(environment, log.Logger);
// Kestrel shares the thread pool with handlers that block on disk reads.
ThreadPoolWatchdog.Start(options.Member.HeartbeatInterval);
var daemon = new Daemon(options, log)
{
    Source = result.Source,
    HeapLimit = () => heap.Bytes,
    SoftHeapLimit = () => heap.SoftBytes,
    ProcessMemory = ProcFile.AnonymousBytes,
    ImportObserver = new ImportProgress(options, environment),
    Ready = () => ReadySummary.Print(options, log),
};
return await daemon.RunAsync(new ServiceProcess(signals));

static CommandTerminal OpenTerminal(IReadOnlyDictionary<string, string> variables) =>
    new(variables, Console.In, Console.Out, Console.Error)
    {
        OutputStream = TerminalStream.Detect(Console.Out, Console.IsOutputRedirected, variables),
        ErrorStream = TerminalStream.Detect(Console.Error, Console.IsErrorRedirected, variables),
        RawInput = Console.OpenStandardInput(),
        RawOutput = StandardStream.OpenOutput(),
    };

// The server avoids Console.Out and Console.Error, which would put an escape sequence before the log on a terminal.
static CommandLineResult ReadCommandLine(string[] arguments, IReadOnlyDictionary<string, string> variables)
{
    using var stdout = new StreamWriter(StandardStream.OpenOutput()) { AutoFlush = true };
    using var stderr = new StringWriter();
    CommandLineResult parsed = CommandLine.Run(arguments, variables, stdout, stderr, CommandHelp.Overview);
    WriteError(stderr.ToString());
    return parsed;
}

// Writes the lines that precede the log. A reader that hangs must not keep the member from starting or exiting.
static void WriteError(string text)
{
    if (text.Length == 0)
        return;
    Task writing = Task.Factory.StartNew(
        () =>
        {
            using Stream stderr = StandardStream.OpenError();
            stderr.Write(Encoding.UTF8.GetBytes(text));
        },
        CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    _ = Task.WaitAny([writing], ServerLog.DrainTimeout);
}

static ServerLog? OpenLog(EtcdOptions options, string configurationFile)
{
    try
    {
        return ServerLog.Open(options, configurationFile);
    }
    catch (Exception error) when (error is ConfigurationException or IOException or UnauthorizedAccessException)
    {
        using var writer = new StringWriter();
        using var stderr = ServerLog.ToWriter(writer, LogEventLevel.Information);
        stderr.Logger.ForContext("log-outputs", options.LogOutputs).ForContext("error", error.Message)
            .Fatal("failed to open the log");
        WriteError(writer.ToString());
        return null;
    }
}
