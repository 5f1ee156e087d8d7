using System.Text;
using EtcdNet.Cli.Terminal;
using EtcdNet.Storage.Progress;
using EtcdNet.Testing;

namespace EtcdNet.Host.Tests.Terminal;

/// <summary>Tests that a closed or stopped terminal does not affect an operation.</summary>
public sealed class TerminalFailureTests
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(1);

    [Theory]
    [InlineData(0)] // The first phase.
    [InlineData(1)] // The timer.
    [InlineData(2)] // A log line.
    [InlineData(4)] // The end of the phase.
    public void A_closed_terminal_only_disables_the_display(int successfulWrites)
    {
        int writes = 0;
        using var screen = new CallbackWriter(_ =>
        {
            if (++writes > successfulWrites)
                throw new IOException("Input/output error");
        });
        var stream = new TerminalStream(screen, IsTerminal: true);
        var time = new ManualTimeProvider();
        var progress = new ProgressMeter();
        using (var display = new ProgressDisplay(stream, progress, time))
        {
            progress.Begin("copying", 100);
            time.Advance(TimeSpan.FromMilliseconds(100));
            using TextWriter log = display.CreateLineWriter();
            log.Write("line\n");
            progress.End();
        }
        Assert.Equal(successfulWrites + 1, writes);
        NextStep.Write(stream, "continue");
        Assert.Equal(successfulWrites + 2, writes);
    }

    [Fact]
    public async Task A_stopped_terminal_does_not_block_an_operation()
    {
        var resumed = new TaskCompletionSource();
        using var screen = new CallbackWriter(_ => resumed.Task.Wait());
        using var writer = new BackgroundWriter(screen, TimeSpan.FromMilliseconds(1));
        var progress = new ProgressMeter();
        Task operation = Task.Run(() =>
        {
            var stream = new TerminalStream(writer, IsTerminal: true);
            using var display = new ProgressDisplay(stream, progress, new ManualTimeProvider());
            for (int i = 0; i < BackgroundWriter.QueueMax; i++)
                progress.Begin("copying");
            progress.End();
        });
        Exception? failure = await Record.ExceptionAsync(() => operation.WaitAsync(Limit));
        resumed.SetResult();
        Assert.Null(failure);
    }

    [Fact]
    public void Background_writes_keep_their_order_and_stop_after_a_failure()
    {
        var written = new StringBuilder();
        using var screen = new CallbackWriter(text => written.Append(text == "c" ? throw new IOException() : text));
        using var writer = new BackgroundWriter(screen, Limit);
        writer.Write("a");
        writer.Flush();
        foreach (char letter in "bcd")
            writer.Write(letter);
        writer.Flush();
        Assert.Equal("ab", written.ToString());
    }

    private sealed class CallbackWriter(Action<string?> write) : TextWriter
    {
        public override Encoding Encoding => Encoding.UTF8;

        public override void Write(string? value) => write(value);
    }
}
