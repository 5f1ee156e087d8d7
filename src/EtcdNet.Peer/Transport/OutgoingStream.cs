using System.IO.Pipelines;
using EtcdNet.Peer.Wire;
using EtcdNet.Raft;

namespace EtcdNet.Peer.Transport;

/// <summary>
/// Sends messages to one peer over a connection that the peer opened. A new connection replaces the old one.
/// </summary>
internal sealed class OutgoingStream(PeerLink link, StreamKind kind)
{
    private OutgoingConnection? _connection;
    private volatile bool _isStopped;

    /// <summary>Whether there is a connection to send on.</summary>
    public bool IsConnected => Volatile.Read(ref _connection) is not null;

    /// <summary>
    /// Returns false if there is no connection. If the queue is full, it drops the message, reports the loss and
    /// returns true.
    /// </summary>
    public bool TrySend(Message message)
    {
        if (Volatile.Read(ref _connection) is not { } connection)
            return false;
        if (!connection.TrySend(message))
            link.Dropped();
        return true;
    }

    /// <summary>Sends on this connection until it breaks or another one replaces it.</summary>
    /// <param name="output">The connection.</param>
    /// <param name="version">Release of the receiver.</param>
    /// <param name="aborted">Cancelled when the connection is closed.</param>
    public async Task ServeAsync(PipeWriter output, string? version, CancellationToken aborted)
    {
        using var connection = new OutgoingConnection(link, StreamEncoder.For(kind, PeerHeaders.FormFor(version)), output, aborted);
        TimeSpan interval = link.Options.LinkHeartbeatInterval;
        using ITimer timer = link.Options.Time.CreateTimer(
            static c => ((OutgoingConnection)c!).Beat(), connection, interval, interval);
        Interlocked.Exchange(ref _connection, connection)?.Close("replaced by a new connection");
        if (_isStopped)
            connection.Close("stopped");
        link.Connected();
        try
        {
            await connection.Ended.ConfigureAwait(false);
        }
        finally
        {
            Interlocked.CompareExchange(ref _connection, null, connection);
            link.Disconnected($"{(kind == StreamKind.Append ? "append" : "message")} stream closed: {connection.Reason}", _isStopped);
            connection.Drain();
        }
    }

    /// <summary>Closes the current connection. The peer opens a new one if it can.</summary>
    public void Reset(string why) => Volatile.Read(ref _connection)?.Close(why);

    /// <summary>Closes the current connection and every later one.</summary>
    public void Stop()
    {
        _isStopped = true;
        Interlocked.Exchange(ref _connection, null)?.Close("stopped");
    }
}
