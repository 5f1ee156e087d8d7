using System.Text;
using EtcdNet.Storage.Progress;
using Spectre.Console;
using Spectre.Console.Rendering;

namespace EtcdNet.Cli.Terminal;

/// <summary>
/// Shows a <see cref="ProgressMeter"/> on a terminal: a bar for the current phase, and a line for each finished one. A
/// dumb terminal gets only complete lines, and a pipe or file gets nothing. A failed write disables the display.
/// </summary>
/// <remarks>
/// Spectre's live display is not used, because it wraps log lines and hides the cursor. Here each update is one write
/// that changes no terminal mode, so there is nothing to restore after an error or a signal.
/// </remarks>
internal sealed class ProgressDisplay : IDisposable
{
    private const string EraseToEnd = "\e[K";
    private const int TitleWidth = 24;
    private const int DetailsWidth = 44;
    private const int BarWidthMin = 8;
    private const int BarWidthMax = 40;

    private readonly Lock _gate = new();
    private readonly TerminalStream _stream;
    private readonly ProgressMeter _progress;
    private readonly TimeProvider _time;
    private readonly ITimer? _timer;
    private ProgressPhase? _phase;
    private long _phaseStarted;
    private bool _isDrawn;
    private bool _hasFailed;

    public ProgressDisplay(TerminalStream stream, ProgressMeter progress, TimeProvider time)
    {
        _stream = stream;
        _progress = progress;
        _time = time;
        if (!stream.IsTerminal)
            return;
        progress.PhaseChanged += OnPhaseChanged;
        TimeSpan interval = TimeSpan.FromMilliseconds(stream.IsDumb ? 2000 : 100);
        _timer = time.CreateTimer(_ => Update(Refresh), null, interval, interval);
    }

    /// <summary>Returns a writer for complete lines, such as log lines, which appear unchanged above the bar.</summary>
    public TextWriter CreateLineWriter() => _stream.IsTerminal ? new LineWriter(this) : _stream.Writer;

    /// <summary>Removes the bar. A phase that has not ended is not reported as finished.</summary>
    public void Dispose()
    {
        _progress.PhaseChanged -= OnPhaseChanged;
        _timer?.Dispose();
        Update(() =>
        {
            _phase = null;
            Erase();
            if (_stream.IsTerminal)
                _stream.Writer.Flush();
        });
    }

    /// <summary>Runs an action that writes to the terminal, unless an earlier write has failed.</summary>
    private void Update(Action write)
    {
        lock (_gate)
        {
            try
            {
                if (!_hasFailed)
                    write();
            }
            catch (Exception error) when (TerminalStream.IsWriteFailure(error))
            {
                _hasFailed = true;
            }
        }
    }

    private void OnPhaseChanged() => Update(() =>
    {
        Erase();
        if (_phase is { } ended)
            WriteLine(ended, ProgressText.Finished(ended, _time.GetElapsedTime(_phaseStarted)));
        _phase = _progress.Current;
        _phaseStarted = _time.GetTimestamp();
        if (!_stream.IsDumb)
            Refresh();
    });

    private void Refresh()
    {
        if (_phase is not { } phase)
            return;
        string details = ProgressText.Running(phase, _time.GetElapsedTime(_phaseStarted));
        if (_stream.IsDumb)
        {
            WriteLine(phase, details);
            return;
        }
        _stream.Writer.Write($"\r{Render(phase, details)}{EraseToEnd}");
        _isDrawn = true;
    }

    private void WriteLine(ProgressPhase phase, string details) =>
        _stream.WriteLine($"{ProgressText.Title(phase),-TitleWidth} ", new Cell(details, Tone.Muted));

    private void Erase()
    {
        if (_isDrawn)
            _stream.Writer.Write("\r" + EraseToEnd);
        _isDrawn = false;
    }

    /// <summary>Returns a line that is narrower than the terminal, because a wrapped line cannot be redrawn.</summary>
    private string Render(ProgressPhase phase, string details)
    {
        int width = Math.Max(1, _stream.Width - 1);
        string title = ProgressText.Title(phase).PadRight(TitleWidth);
        int barWidth = Math.Min(BarWidthMax, width - title.Length - Math.Max(DetailsWidth, details.Length) - 2);
        if (phase.Total > 0 && barWidth >= BarWidthMin)
            return $"{title} {RenderBar(phase, barWidth)} {details}";
        string line = $"{title} {details}";
        return line[..Math.Min(line.Length, width)];
    }

    private string RenderBar(ProgressPhase phase, int width)
    {
        using var buffer = new StringWriter();
        IAnsiConsole console = (_stream with { Writer = buffer }).CreateConsole();
        console.Profile.Capabilities.Unicode = _stream.Writer.Encoding.CodePage == Encoding.UTF8.CodePage;
        var task = new ProgressTask(0, "progress", phase.Total) { Value = phase.Done };
        RenderOptions options = RenderOptions.Create(console, console.Profile.Capabilities);
        console.Write(new ProgressBarColumn { Width = width }.Render(options, task, TimeSpan.Zero));
        return buffer.ToString();
    }

    private sealed class LineWriter(ProgressDisplay display) : TextWriter
    {
        public override Encoding Encoding => display._stream.Writer.Encoding;

        public override void Write(char value) => Write(value.ToString());

        public override void Write(string? value) => display.Update(() =>
        {
            display.Erase();
            display._stream.Writer.Write(value);
        });
    }
}
