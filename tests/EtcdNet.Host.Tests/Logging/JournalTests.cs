using System.Buffers.Binary;
using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Logging;
using EtcdNet.Observability.Logging;
using Serilog;

namespace EtcdNet.Host.Tests.Logging;

/// <summary>Tests log output in the systemd journal protocol.</summary>
public sealed class JournalTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("etcdnet-journal-").FullName;
    private readonly MemoryStream _fallback = new();

    private string Path => System.IO.Path.Combine(_directory, "socket");

    [Fact]
    public void A_line_comes_with_its_level_and_whatever_it_holds()
    {
        using var journal = Listen();
        using var log = Open();
        log.ForContext<JournalTests>().ForContext("key", "a\nMESSAGE=forged\n").Warning("two\nlines");
        var (fields, message) = Receive(journal);
        Assert.Equal(["PRIORITY=4", "SYSLOG_IDENTIFIER=etcdnet", "PACKAGE=host", "ETCD_MSG=two\nlines", "ETCD_KEY=a\nMESSAGE=forged\n"], fields);
        var line = JsonElement.Parse(message);
        Assert.Equal("two\nlines", line.GetProperty("msg").GetString());
        Assert.Equal("a\nMESSAGE=forged\n", line.GetProperty("key").GetString());
        log.Debug("d");
        log.Information("i");
        log.Error("e");
        log.Fatal("f");
        Assert.Equal(["PRIORITY=7", "PRIORITY=6", "PRIORITY=3", "PRIORITY=2"], Enumerable.Range(0, 4).Select(_ => Receive(journal).Fields[0]));
        Assert.Equal(0, _fallback.Length);
    }

    [Fact]
    public void Every_field_can_be_searched_for()
    {
        using var journal = Listen();
        using var log = Open();
        log.With(("took", TimeSpan.FromMilliseconds(150)), ("peer-urls", new[] { "a", "b" }), ("request count", 7), (new string('x', 100), true))
            .Error(new IOException("disk gone"), "lost {RemotePeerId:x}", 0x8e9eUL);
        Assert.Equal(
            ["PRIORITY=3", "SYSLOG_IDENTIFIER=etcdnet", "PACKAGE=", "ETCD_MSG=lost 8e9e", "ETCD_REMOTE_PEER_ID=8e9e", "ETCD_TOOK=150ms", "ETCD_PEER_URLS=[\"a\",\"b\"]",
                "ETCD_REQUEST_COUNT=7", $"ETCD_{new string('X', 59)}=true", "ETCD_ERROR=disk gone"],
            Receive(journal).Fields);
    }

    [Fact]
    public void What_the_journal_does_not_take_is_not_lost()
    {
        using (Listen())
            Assert.Null(JournalSink.Missing(Path));
        Assert.NotNull(JournalSink.Missing(Path));
        using var log = Open();
        log.Information("nobody listens");
        Assert.Contains("nobody listens", Encoding.UTF8.GetString(_fallback.ToArray()), StringComparison.Ordinal);
        File.Delete(Path);
        Assert.StartsWith("can't find journal (", JournalSink.Missing(Path), StringComparison.Ordinal);

        using var full = Listen();
        for (int i = 0; i < 5_000; i++)
            log.Information("nobody reads {Number}", i);
        Assert.Contains("nobody reads 4999", Encoding.UTF8.GetString(_fallback.ToArray()), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_burst_that_fills_the_socket_stays_in_the_journal()
    {
        const int Lines = 1000;
        using var journal = Listen();
        var queue = new LogQueue(new JournalSink(Path, LogFormat.Json, _fallback) { StallTimeout = TimeSpan.MaxValue });
        using var log = new LoggerConfiguration().WriteTo.Sink(queue).CreateLogger();
        for (int i = 0; i < Lines; i++)
            log.Information("line {Number}", i);
        for (int i = 0; i < Lines; i++)
            Assert.Contains($"ETCD_NUMBER={i}", Receive(journal).Fields);
        await queue.CloseAsync();
        Assert.Empty(_fallback.ToArray());
    }

    [Fact]
    public void Other_outputs_cannot_stand_beside_it()
    {
        Assert.Equal(["systemd/journal"], Starter.Run("--log-outputs=systemd/journal").Options.LogOutputs);
        var run = Starter.Run("--log-outputs=systemd/journal,stderr");
        Assert.Equal(1, run.Result.ExitCode);
        Assert.Contains("running with systemd/journal but other '--log-outputs' values", run.Error, StringComparison.Ordinal);
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    private Socket Listen()
    {
        File.Delete(Path);
        var socket = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified) { ReceiveTimeout = 30_000 };
        socket.Bind(new UnixDomainSocketEndPoint(Path));
        return socket;
    }

    private Serilog.Core.Logger Open() =>
        new LoggerConfiguration().MinimumLevel.Verbose().WriteTo.Sink(new JournalSink(Path, LogFormat.Json, _fallback)).CreateLogger();

    private static (string[] Fields, string Message) Receive(Socket journal)
    {
        var bytes = new byte[64 << 10];
        ReadOnlySpan<byte> rest = bytes.AsSpan(0, journal.Receive(bytes));
        var fields = new List<string>();
        var message = "";
        while (rest.Length > 0)
        {
            // A field is either NAME=value and a newline, or the name, a newline, a length and a binary value.
            var end = rest.IndexOf((byte)'\n');
            var field = Encoding.UTF8.GetString(rest[..end]);
            rest = rest[(end + 1)..];
            if (!field.Contains('=', StringComparison.Ordinal))
            {
                var length = (int)BinaryPrimitives.ReadUInt64LittleEndian(rest);
                var value = Encoding.UTF8.GetString(rest.Slice(sizeof(ulong), length));
                Assert.Equal((byte)'\n', rest[sizeof(ulong) + length]);
                rest = rest[(sizeof(ulong) + length + 1)..];
                if (field == "MESSAGE")
                {
                    message = value;
                    continue;
                }
                field = $"{field}={value}";
            }
            fields.Add(field);
        }
        return ([.. fields], message);
    }
}
