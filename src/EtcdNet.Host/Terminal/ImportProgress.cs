using EtcdNet.Hosting.Configuration.Options;
using EtcdNet.Server.Options;
using EtcdNet.Storage.Progress;

namespace EtcdNet.Host.Terminal;

/// <summary>
/// Shows the import of an etcd data directory on standard output, if that is a terminal. When the log goes to a
/// terminal too, it writes only complete lines of plain text, because a bar or a colour code next to a log line would
/// break tools that parse the log through a pty.
/// </summary>
internal sealed class ImportProgress(EtcdOptions options, IReadOnlyDictionary<string, string> environment)
    : IImportObserver
{
    /// <inheritdoc/>
    public IDisposable? Show(ProgressMeter progress) => new ProgressDisplay(Output(), progress, TimeProvider.System);

    /// <inheritdoc/>
    public void Imported(string originalFiles) => NextStep.Write(
        Output(), $"check the imported data with 'etcdnet status', then delete etcd's files in {originalFiles}");

    private TerminalStream Output()
    {
        TerminalStream output = TerminalStream.Detect(Console.Out, Console.IsOutputRedirected, environment);
        return options.LogOutputs.Any(IsTerminal) ? output with { IsDumb = true, HasColor = false } : output;
    }

    private static bool IsTerminal(string logOutput) => logOutput is "default" or "stderr"
        ? !Console.IsErrorRedirected
        : logOutput == "stdout" || logOutput.StartsWith("/dev/", StringComparison.Ordinal);
}
