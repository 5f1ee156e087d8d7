using EtcdNet.Cli.Terminal;
using EtcdNet.Storage.Progress;
using EtcdNet.Testing;

namespace EtcdNet.Host.Tests.Terminal;

/// <summary>Tests what a terminal shows of a long operation.</summary>
public sealed class ProgressDisplayTests : IDisposable
{
    private const string Erase = "\r\e[K";

    private readonly StringWriter _screen = new();
    private readonly ManualTimeProvider _time = new();
    private readonly ProgressMeter _progress = new();

    public void Dispose() => _screen.Dispose();

    [Fact]
    public void A_terminal_shows_bytes_rate_and_remaining_time()
    {
        using var display = new ProgressDisplay(new TerminalStream(_screen, IsTerminal: true), _progress, _time);
        CopyAQuarter();
        Assert.EndsWith("20 MB of 80 MB, 10 MB/s, 6 s left\e[K", _screen.ToString(), StringComparison.Ordinal);
        // Without colours, erasing is the only escape sequence. In particular, the cursor is never hidden.
        Assert.DoesNotContain('\e', _screen.ToString().Replace("\e[K", "", StringComparison.Ordinal));
        Assert.DoesNotContain('\n', _screen.ToString());
        _progress.End();
        Assert.EndsWith("20 MB in 2 s, 10 MB/s\n", _screen.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void Log_lines_are_unchanged_and_an_error_removes_the_bar()
    {
        string line = $"{{\"path\":\"[red]{new string('x', 200)}\"}}\n";
        using (var display = new ProgressDisplay(new TerminalStream(_screen, IsTerminal: true), _progress, _time))
        {
            CopyAQuarter();
            using TextWriter log = display.CreateLineWriter();
            log.Write(line);
            Assert.EndsWith(Erase + line, _screen.ToString(), StringComparison.Ordinal);
            _time.Advance(TimeSpan.FromSeconds(1));
        }
        Assert.EndsWith($"left\e[K{Erase}", _screen.ToString(), StringComparison.Ordinal);
        Assert.Equal(0, _time.ActiveTimers);
    }

    [Fact]
    public void A_dumb_terminal_gets_complete_lines()
    {
        var dumb = new TerminalStream(_screen, IsTerminal: true) { IsDumb = true };
        using var display = new ProgressDisplay(dumb, _progress, _time);
        CopyAQuarter();
        Assert.Equal($"{"Copying",-24} 20 MB of 80 MB, 10 MB/s, 6 s left\n", _screen.ToString());
    }

    [Fact]
    public void A_pipe_gets_nothing()
    {
        var pipe = new TerminalStream(_screen);
        using var display = new ProgressDisplay(pipe, _progress, _time);
        CopyAQuarter();
        _progress.End();
        NextStep.Write(pipe, "continue");
        Assert.Equal("", _screen.ToString());
        Assert.Same(_screen, display.CreateLineWriter());
    }

    [Fact]
    public void The_bar_never_reaches_the_last_column()
    {
        var random = new Random(TestSeed.Next());
        for (int i = 0; i < 200; i++)
        {
            var stream = new TerminalStream(_screen, IsTerminal: true, Width: random.Next(2, 200));
            using var display = new ProgressDisplay(stream, _progress, _time);
            _progress.Begin("copying", random.NextInt64(1L << random.Next(50)));
            _progress.Report(random.NextInt64(1L << random.Next(50)));
            _screen.GetStringBuilder().Clear();
            _time.Advance(TimeSpan.FromMilliseconds(100));
            Assert.InRange(_screen.ToString().Length - Erase.Length, 1, stream.Width - 1);
        }
    }

    private void CopyAQuarter()
    {
        _progress.Begin("copying", 80_000_000);
        _progress.Report(20_000_000);
        _time.Advance(TimeSpan.FromSeconds(2));
    }
}
