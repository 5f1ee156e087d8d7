using EtcdNet.Configuration.Options;
using EtcdNet.Core.Options;
using EtcdNet.Storage.Progress;

namespace EtcdNet.Cli.Terminal;

/// <summary>
/// Shows the import of an etcd data directory on standard output, if that is a terminal. When the log goes to a
/// terminal too, it writes only complete lines of plain text, because a bar or a colour code would garble log lines.
/// Next to a JSON log, it writes nothing.
/// </summary>
internal sealed class ImportProgress(EtcdOptions options, IReadOnlyDictionary<string, string> environment)
    : IImportObserver
{
    /// <inheritdoc/>
    public IDisposable? Show(ProgressMeter progress) => new ProgressDisplay(Output, progress, TimeProvider.System);

    /// <inheritdoc/>
    public void Imported(string originalFiles) => NextStep.Write(
        Output, $"check the imported data with 'etcdnet status', then delete etcd's files in {originalFiles}");

    private TerminalStream Output => field ??= OpenOutput();

    private TerminalStream OpenOutput()
    {
        if (Console.IsOutputRedirected || LogTerminal.CarriesJson(options))
            return new TerminalStream(TextWriter.Null);
        var plain = new TerminalStream(BackgroundWriter.OpenOutput(), IsTerminal: true) { IsDumb = true };
        // Detection can send an escape sequence to the terminal, so it is skipped if the log goes there.
        if (LogTerminal.IsShared(options))
            return plain;
        // That write blocks if the terminal is stopped.
        Task<TerminalStream> detection =
            Task.Run(() => TerminalStream.Detect(plain.Writer, isRedirected: false, environment));
        _ = Task.WaitAny([detection], BackgroundWriter.TerminalTimeout);
        return detection.IsCompletedSuccessfully ? detection.Result : plain;
    }
}
