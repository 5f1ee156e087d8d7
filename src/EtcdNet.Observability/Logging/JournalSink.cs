using System.Buffers;
using System.Buffers.Binary;
using System.Diagnostics;
using System.Net.Sockets;
using System.Text;
using EtcdNet.Configuration.Options;
using Serilog.Core;
using Serilog.Events;

namespace EtcdNet.Observability.Logging;

/// <summary>
/// Sends log lines to the systemd journal in its native protocol (<c>--log-outputs=systemd/journal</c>), which
/// preserves their level. Lines go to <paramref name="fallback"/> if the journal is restarting or stalled, or if they
/// exceed the datagram size. Not thread-safe: it runs behind a <see cref="LogQueue"/>.
/// </summary>
/// <remarks>
/// As in etcd, MESSAGE is the complete line, PRIORITY is the syslog level and PACKAGE is the caller's folder. The
/// message and each field are also searchable: <c>journalctl ETCD_MSG="peer became active"
/// ETCD_REMOTE_PEER_ID=8e9e05c52164694d</c>.
/// </remarks>
internal sealed class JournalSink(string socketPath, LogFormat format, Stream fallback) : ILogEventSink, IDisposable
{
    /// <summary>The prefix of log field names, which prevents collisions with the journal's own fields.</summary>
    private const string FieldPrefix = "ETCD_";

    /// <summary>The longest field name that journald accepts.</summary>
    private const int FieldNameMax = 64;

    /// <summary>Where journald listens.</summary>
    public const string SocketPath = "/run/systemd/journal/socket";

    // Non-blocking, so that lines reach the fallback while the journal is stalled.
    private readonly Socket _socket = new(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified) { Blocking = false };
    private readonly UnixDomainSocketEndPoint _journal = new(socketPath);
    private bool _isStalled;

    /// <summary>How long the journal may accept nothing before lines go to the fallback.</summary>
    public TimeSpan StallTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>Returns why the journal is unreachable, or null if it is reachable.</summary>
    public static string? Missing(string socketPath)
    {
        try
        {
            using var socket = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
            socket.Connect(new UnixDomainSocketEndPoint(socketPath));
            return null;
        }
        catch (SocketException error)
        {
            return $"can't find journal ({socketPath}: {error.Message})";
        }
    }

    /// <inheritdoc/>
    public void Emit(LogEvent logEvent)
    {
        var line = new ArrayBufferWriter<byte>(512);
        ZapFormatter.Write(logEvent, format, line);
        if (TrySend(Datagram(logEvent, line.WrittenSpan)))
            return;
        fallback.Write(line.WrittenSpan);
        fallback.Flush();
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _socket.Dispose();
        fallback.Dispose();
    }

    // A burst fills the socket of a healthy journal too. Waiting for it keeps the lines in order, with their fields.
    private bool TrySend(byte[] datagram)
    {
        long began = Stopwatch.GetTimestamp();
        while (true)
        {
            try
            {
                _socket.SendTo(datagram, _journal);
                _isStalled = false;
                return true;
            }
            catch (SocketException error)
            {
                _isStalled |= Stopwatch.GetElapsedTime(began) >= StallTimeout;
                if (_isStalled || error.SocketErrorCode != SocketError.WouldBlock)
                    return false;
                Thread.Sleep(1);
            }
        }
    }

    private static byte[] Datagram(LogEvent entry, ReadOnlySpan<byte> line)
    {
        var datagram = new ArrayBufferWriter<byte>(line.Length + 128);
        datagram.Write(Encoding.UTF8.GetBytes($"PRIORITY={Priority(entry.Level)}\nSYSLOG_IDENTIFIER=etcdnet\nPACKAGE={Path.GetDirectoryName(ZapFormatter.Caller(entry)) ?? ""}\n"));
        WriteField(datagram, "MESSAGE", line.TrimEnd((byte)'\n'));
        WriteField(datagram, FieldPrefix + "MSG", Encoding.UTF8.GetBytes(ZapFormatter.Message(entry)));
        foreach ((string name, LogEventPropertyValue value) in ZapFormatter.Fields(entry))
            WriteField(datagram, FieldName(name), Encoding.UTF8.GetBytes(ZapFormatter.PlainText(value)));
        if (entry.Exception is { } exception && !entry.Properties.ContainsKey("error"))
            WriteField(datagram, FieldName("error"), Encoding.UTF8.GetBytes(exception.Message));
        return datagram.WrittenSpan.ToArray();
    }

    /// <summary>Writes a length-prefixed field, whose value may contain any bytes.</summary>
    private static void WriteField(ArrayBufferWriter<byte> datagram, string name, ReadOnlySpan<byte> value)
    {
        datagram.Write(Encoding.ASCII.GetBytes(name + "\n"));
        BinaryPrimitives.WriteUInt64LittleEndian(datagram.GetSpan(sizeof(ulong)), (ulong)value.Length);
        datagram.Advance(sizeof(ulong));
        datagram.Write(value);
        datagram.Write("\n"u8);
    }

    /// <summary>
    /// Converts a name to the characters that journald allows: <c>local-member-id</c> becomes ETCD_LOCAL_MEMBER_ID.
    /// </summary>
    private static string FieldName(string name)
    {
        string known = FieldPrefix + string.Concat(name.Select(static letter => char.IsAsciiLetterOrDigit(letter) ? char.ToUpperInvariant(letter) : '_'));
        return known[..Math.Min(known.Length, FieldNameMax)];
    }

    private static int Priority(LogEventLevel level) => level switch
    {
        LogEventLevel.Fatal => 2,
        LogEventLevel.Error => 3,
        LogEventLevel.Warning => 4,
        LogEventLevel.Information => 6,
        _ => 7,
    };
}
