using System.Net;

namespace EtcdNet.Epoll.Protocol;

/// <summary>The limits and timers of HTTP/2 connections.</summary>
public sealed class Http2ServerOptions
{
    /// <summary>The number of streams that a client may have open at a time.</summary>
    public int MaxConcurrentStreams { get; init; } = 100;

    /// <summary>The body bytes that a client may send on a stream before the handler reads. At least 65,535.</summary>
    public int StreamWindowBytes { get; init; } = Http2Connection.StreamWindowBytes;

    /// <summary>
    /// The body bytes that a client may send on all streams together before their handlers read any. It should hold the
    /// windows of many streams, so that those that are not read do not stall the others.
    /// </summary>
    public int ConnectionWindowBytes { get; init; } = Http2Connection.WindowBytes;

    /// <summary>The number of ended streams that a connection keeps for reuse.</summary>
    public int SpareStreams { get; init; } = 64;

    /// <summary>
    /// How long a client may be silent before the server pings it, at least one second. Zero disables pings.
    /// </summary>
    public TimeSpan KeepaliveInterval { get; init; }

    /// <summary>The time that a client has to acknowledge the server's ping, at least one second.</summary>
    public TimeSpan KeepaliveTimeout { get; init; } = TimeSpan.FromSeconds(20);

    /// <summary>The clock of all timeouts.</summary>
    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    /// <summary>When this token is cancelled, connections send GOAWAY but continue to serve.</summary>
    public CancellationToken Draining { get; init; }

    /// <summary>When this token is cancelled, each connection closes as soon as it has no streams.</summary>
    public CancellationToken Closing { get; init; }

    /// <summary>Receives the exceptions of the application and of the server itself. It must not throw.</summary>
    public Action<Exception>? OnError { get; init; }

    /// <summary>Receives a description when a client reaches a limit. It must not block or throw.</summary>
    public Action<string>? OnLimit { get; init; }

    /// <summary>
    /// Receives a client's address, how it has violated the protocol, and whether that closes the connection instead of
    /// one stream. It must not block or throw.
    /// </summary>
    public Action<EndPoint?, string, bool>? OnProtocolError { get; init; }

    /// <summary>
    /// The only header field of most successful responses. It is kept in the client's HPACK table.
    /// </summary>
    public FrequentField? FrequentHeader { get; init; }

    /// <summary>The only trailer field of most responses. It is kept in the client's HPACK table.</summary>
    public FrequentField? FrequentTrailer { get; init; }

    /// <summary>
    /// The payload of the PING frames with which clients estimate bandwidth, or empty. Their acknowledgement may be
    /// delayed until the next response, by a second at most.
    /// </summary>
    public ReadOnlyMemory<byte> BandwidthProbe { get; init; }
}
