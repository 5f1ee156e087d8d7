using Microsoft.AspNetCore.Connections;

namespace EtcdNet.Epoll.Protocol;

/// <summary>
/// The periodic checks of a connection, which run once a second. They ping a silent client, free the stream objects
/// that an idle connection keeps for reuse, and acknowledge a client's bandwidth probe (a PING frame) if no response
/// has carried the acknowledgement yet.
/// </summary>
internal sealed class Keepalive(
    Http2ServerOptions options, ConnectionContext connection, FrameWriter output, StreamTable streams)
{
    /// <summary>The time within which a new client must send its first bytes.</summary>
    private static readonly TimeSpan s_prefaceTimeout = TimeSpan.FromSeconds(120);

    private static readonly TimeSpan s_idle = TimeSpan.FromSeconds(5);

    private readonly TimeSpan _interval = options.KeepaliveInterval == TimeSpan.Zero ? TimeSpan.MaxValue : AtLeastOneSecond(options.KeepaliveInterval);
    private readonly TimeSpan _timeout = AtLeastOneSecond(options.KeepaliveTimeout);
    private long _heardAt = options.TimeProvider.GetTimestamp();
    private long _pingedAt;
    private bool _wasHeard;

    /// <summary>Records that bytes were received from the client.</summary>
    public void Heard()
    {
        Volatile.Write(ref _heardAt, options.TimeProvider.GetTimestamp());
        _wasHeard = true;
    }

    public void Beat()
    {
        if (output.WriteOwed())
            output.Flush();
        long heardAt = Volatile.Read(ref _heardAt);
        TimeSpan silence = options.TimeProvider.GetElapsedTime(heardAt);
        if (silence > s_idle && streams.Count == 0)
            streams.DropSpares();
        if (_pingedAt > heardAt)
        {
            if (options.TimeProvider.GetElapsedTime(_pingedAt) >= _timeout)
                connection.Abort(new ConnectionAbortedException("the client did not acknowledge a ping"));
        }
        else if (!_wasHeard && silence >= s_prefaceTimeout)
        {
            connection.Abort(new ConnectionAbortedException("the client sent no preface in time"));
        }
        else if (silence >= _interval)
        {
            Ping();
        }
    }

    private void Ping()
    {
        Span<byte> payload = stackalloc byte[8];
        Random.Shared.NextBytes(payload);
        output.Write(FrameType.Ping, 0, 0, payload);
        output.Flush();
        _pingedAt = options.TimeProvider.GetTimestamp();
    }

    private static TimeSpan AtLeastOneSecond(TimeSpan time) => time < TimeSpan.FromSeconds(1) ? TimeSpan.FromSeconds(1) : time;
}
