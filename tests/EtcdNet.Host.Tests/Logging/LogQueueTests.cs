using System.Text;
using System.Text.Json;
using EtcdNet.Configuration.Options;
using EtcdNet.Observability;
using EtcdNet.Observability.Logging;
using EtcdNet.Testing.Processes;
using Serilog.Core;
using Serilog.Events;

namespace EtcdNet.Host.Tests.Logging;

/// <summary>Tests logging to outputs that are healthy, blocked or failing.</summary>
public sealed class LogQueueTests
{
    private const string Notice = "log lines because this output was blocked or failed";
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);
    private static readonly string s_padding = new('x', 10_000);

    [Fact]
    public async Task A_burst_is_complete_and_in_order_after_closing()
    {
        const int Threads = 4, Lines = 2500;
        var output = new Output();
        using ServerLog log = Open(output);
        Parallel.For(0, Threads, thread =>
        {
            for (int i = 0; i < Lines; i++)
                log.Logger.Information("{Thread} {Number}", thread, i);
        });
        await log.CloseAsync().WaitAsync(s_limit);

        for (int thread = 0; thread < Threads; thread++)
        {
            Assert.Equal(
                Enumerable.Range(0, Lines).Select(i => $"{thread} {i}"),
                output.Messages.Where(message => message.StartsWith($"{thread} ", StringComparison.Ordinal)));
        }
        Assert.Equal(0, log.Dropped);
        Assert.All(output.Writes, static write => Assert.InRange(write.Length, 1, 4096));
        Assert.All(output.Writes, static write => Assert.EndsWith("\n", write, StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_blocked_output_drops_lines_and_reports_them_while_another_gets_all()
    {
        const int Lines = 600;
        var (blocked, healthy) = (new Output { IsBlocked = true }, new Output());
        using ServerLog log = Open(blocked, healthy);
        for (int written = 0; written < Lines; written += 100)
        {
            for (int i = written; i < written + 100; i++)
                log.Logger.ForContext("padding", s_padding).Information("{Number}", i);
            await Deadline.UntilAsync(() => Task.FromResult(healthy.Writes.Count == written + 100), s_limit);
        }
        int kept = Lines - (int)log.Dropped;
        Assert.InRange(kept * s_padding.Length, LogQueue.OrdinaryBytesMax * 0.9, LogQueue.OrdinaryBytesMax);

        blocked.IsBlocked = false;
        await Deadline.UntilAsync(() => Task.FromResult(blocked.Writes.Count > kept), s_limit);
        log.Logger.Information("after");
        await log.CloseAsync().WaitAsync(s_limit);
        Assert.Equal([.. Numbers(kept), $"dropped {Lines - kept} {Notice}", "after"], blocked.Messages);
        Assert.Equal([.. Numbers(Lines), "after"], healthy.Messages);
    }

    [Fact]
    public async Task Audit_lines_are_dropped_after_others_and_fatal_lines_last()
    {
        var output = new Output { IsBlocked = true };
        using ServerLog log = Open(output);
        Serilog.ILogger padded = log.Logger.ForContext("padding", s_padding);
        while (log.Dropped == 0)
            padded.Error("ordinary");
        int audited = -1;
        for (; log.Dropped == 1; audited++)
            padded.Information("audit");
        log.Logger.Fatal("the end");

        Task closing = log.CloseAsync();
        Assert.False(closing.IsCompleted);
        output.IsBlocked = false;
        await closing.WaitAsync(s_limit);
        Assert.InRange(audited, 90, (LogQueue.AuditBytesMax - LogQueue.OrdinaryBytesMax) / s_padding.Length);
        Assert.Equal(
            [.. Enumerable.Repeat("audit", audited), "the end", $"dropped 2 {Notice}"],
            output.Messages.SkipWhile(static message => message == "ordinary"));
    }

    [Fact]
    public async Task Lines_that_cannot_be_written_are_counted_and_reported()
    {
        var output = new Output { IsFull = true };
        using ServerLog log = Open(output);
        log.Logger.Information("one");
        log.Logger.Information("two");
        await Deadline.UntilAsync(() => Task.FromResult(log.Dropped == 2), s_limit);
        output.IsFull = false;
        log.Logger.Information("three");
        await log.CloseAsync().WaitAsync(s_limit);
        Assert.Equal(["three", $"dropped 2 {Notice}"], output.Messages);
    }

    [Fact]
    public void Disposing_does_not_wait_indefinitely_for_a_blocked_output()
    {
        var output = new Output { IsBlocked = true };
        using (ServerLog log = Open(output))
            log.Logger.Fatal("the end");
        Assert.Empty(output.Writes);
        output.IsBlocked = false;
    }

    [Fact]
    public async Task An_embedded_member_does_not_wait_for_the_logger_of_its_application()
    {
        var output = new Output { IsBlocked = true };
        using ServerLog log = ServerLog.ToSink(output, Starter.Run().Options);
        while (log.Dropped == 0)
            log.Logger.Information("line");
        output.IsBlocked = false;
        await log.CloseAsync().WaitAsync(s_limit);
        Assert.Equal(["line", $"dropped 1 {Notice}"], output.Messages.Distinct());
    }

    private static ServerLog Open(params Stream[] outputs) =>
        ServerLog.ToStreams(LogFormat.Json, LogEventLevel.Information, outputs);

    private static IEnumerable<string> Numbers(int count) => Enumerable.Range(0, count).Select(static i => $"{i}");

    private sealed class Output : MemoryStream, ILogEventSink
    {
        private readonly TaskCompletionSource _unblocked = new();
        private volatile bool _isBlocked;
        private volatile bool _isFull;

        public System.Collections.Concurrent.ConcurrentQueue<string> Writes { get; } = new();

        public bool IsFull
        {
            get => _isFull;
            set => _isFull = value;
        }

        public bool IsBlocked
        {
            get => _isBlocked;
            set
            {
                _isBlocked = value;
                if (!value)
                    _unblocked.SetResult();
            }
        }

        public IEnumerable<string> Messages => string.Concat(Writes).Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Select(static line => JsonElement.Parse(line).GetProperty("msg").GetString()!);

        public void Emit(LogEvent logEvent) => Write(
            Encoding.UTF8.GetBytes(JsonSerializer.Serialize(new { msg = ZapFormatter.Message(logEvent) }) + "\n"));

        public override void Write(ReadOnlySpan<byte> buffer)
        {
            if (IsBlocked)
                _unblocked.Task.Wait();
            Writes.Enqueue(IsFull ? throw new IOException("No space left on device") : Encoding.UTF8.GetString(buffer));
        }
    }
}
