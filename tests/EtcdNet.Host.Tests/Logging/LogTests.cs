using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Logging;
using EtcdNet.Observability;
using Serilog;
using Serilog.Events;

namespace EtcdNet.Host.Tests.Logging;

public sealed class LogTests
{
    [Fact]
    public void A_line_has_the_shape_of_zap()
    {
        var line = Write(log => log.ForContext<ServerLog>().With(("local-member-id", "8e9e"), ("size", 5L), ("urls", new[] { "a", "b" }), ("took", TimeSpan.FromMilliseconds(150)))
            .Information("ready to serve client requests"));
        Assert.Matches(
            new Regex("""^\{"level":"info","ts":"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z","caller":"observability/ServerLog\.cs","msg":"ready to serve client requests","local-member-id":"8e9e","size":5,"urls":\["a","b"\],"took":"150ms"\}\n$"""),
            line);
    }

    [Fact]
    public void Template_properties_are_rendered_without_quotes_and_are_fields_too()
    {
        var json = JsonElement.Parse(Write(log => log.Warning("member {MemberId} is {RaftState} {{so}}", 7UL, "slow")));
        Assert.Equal("warn", json.GetProperty("level").GetString());
        Assert.Equal("member 7 is slow {so}", json.GetProperty("msg").GetString());
        Assert.Equal(7UL, json.GetProperty("member-id").GetUInt64());
        Assert.Equal("slow", json.GetProperty("raft-state").GetString());
    }

    [Fact]
    public void An_id_that_the_message_writes_in_hex_is_so_as_a_field()
    {
        var json = JsonElement.Parse(Write(log => log.Information("lost {RemotePeerId:x} after {Took}", 0x8e9e05c52164694dUL, TimeSpan.FromMilliseconds(1500))));
        Assert.Equal("lost 8e9e05c52164694d after 1.5s", json.GetProperty("msg").GetString());
        Assert.Equal(("8e9e05c52164694d", "1.5s"), (json.GetProperty("remote-peer-id").GetString(), json.GetProperty("took").GetString()));
    }

    [Fact]
    public void The_console_form_shows_what_a_terminal_would_obey()
    {
        var line = Write(log => log.Error("bad {Name}", "a\tb\r\u001b[2Jc\u009b"), LogFormat.Console);
        Assert.Equal("bad a\\tb\\r\\x1b[2Jc\\u009b", line.Split('\t')[2]);
        Assert.DoesNotContain(line.TrimEnd('\n').Replace("\t", "", StringComparison.Ordinal), char.IsControl);
    }

    [Fact]
    public void Nothing_that_a_client_sends_can_forge_a_line()
    {
        foreach (var format in new[] { LogFormat.Json, LogFormat.Console })
        {
            var text = Write(log => log.With(("key", "x\"}\n{\"level\":\"fatal\"")).Error("bad {Name}", "a\nb"), format);
            Assert.Single(text.TrimEnd('\n').Split('\n'));
        }
    }

    [Fact]
    public void An_exception_gives_error_and_stacktrace()
    {
        var json = JsonElement.Parse(Write(log => log.Error(new IOException("disk gone"), "cannot write")));
        Assert.Equal("disk gone", json.GetProperty("error").GetString());
        Assert.Contains("IOException", json.GetProperty("stacktrace").GetString(), StringComparison.Ordinal);
    }

    [Fact]
    public void The_console_form_has_columns()
    {
        var columns = Write(log => log.With(("a", 1)).Error("oh"), LogFormat.Console).TrimEnd('\n').Split('\t');
        Assert.Equal(["error", "oh", """{"a":1}"""], columns[1..]);
    }

    [Fact]
    public async Task The_level_can_be_changed_while_running_and_a_disabled_line_allocates_nothing()
    {
        var stream = new MemoryStream();
        using var log = ServerLog.ToStreams(LogFormat.Json, LogEventLevel.Information, stream);
        var logger = log.Logger;
        logger.Debug("warm {Up}", 1);
        long AllocatedBytes()
        {
            var before = GC.GetAllocatedBytesForCurrentThread();
            for (var i = 0; i < 1000; i++) logger.Debug("applied {Index} of {Term}", i, i);
            return GC.GetAllocatedBytesForCurrentThread() - before;
        }
        // An allocation per line would show in every round; the runtime's own activity shows only occasionally.
        Assert.Equal(0, Enumerable.Range(0, 5).Min(_ => AllocatedBytes()));
        Assert.Equal(0, stream.Length);

        log.Level.MinimumLevel = LogEventLevel.Debug;
        logger.Debug("now");
        await log.FlushAsync();
        Assert.Contains("\"level\":\"debug\"", Encoding.UTF8.GetString(stream.ToArray()), StringComparison.Ordinal);
    }

    [Fact]
    public void Files_are_appended_to()
    {
        var path = Path.Combine(Path.GetTempPath(), $"etcdnet-{Guid.NewGuid():N}.log");
        try
        {
            for (var i = 0; i < 2; i++)
            {
                using var log = ServerLog.Open(Starter.Run("--log-outputs", path, "--log-level", "warn").Options);
                log.Logger.Information("not written");
                log.Logger.Warning("written");
            }
            Assert.Equal(2, File.ReadAllLines(path).Length);
        }
        finally
        {
            File.Delete(path);
        }
    }

    private static string Write(Action<ILogger> write, LogFormat format = LogFormat.Json)
    {
        var stream = new MemoryStream();
        using (var log = ServerLog.ToStreams(format, LogEventLevel.Debug, stream))
            write(log.Logger);
        return Encoding.UTF8.GetString(stream.ToArray());
    }
}
