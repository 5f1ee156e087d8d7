using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using EtcdNet.Core.History;
using EtcdNet.Core.Versioning;
using EtcdNet.Raft;

namespace EtcdNet.Peer.Transport;

/// <summary>Settings of a <see cref="PeerTransport"/>. Defaults are etcd's unless a reason is given.</summary>
public sealed class PeerTransportOptions
{
    /// <summary>The default of <see cref="StreamBufferBytes"/>.</summary>
    public const long StreamBufferBytesDefault = 256 << 20;

    /// <summary>The ID of this member.</summary>
    public required ulong MemberId { get; init; }

    /// <summary>Observes appends and probes; null for none.</summary>
    public IPeerObserver? Observer { get; init; }

    /// <summary>The cluster ID. Members of other clusters are rejected.</summary>
    public required ulong ClusterId { get; init; }

    /// <summary>The member's history. If null, the member appears to its peers as etcd does.</summary>
    public MemberHistory? History { get; init; }

    /// <summary>The URLs at which other members find this one.</summary>
    public required IReadOnlyList<string> AdvertisedUrls { get; init; }

    /// <summary>Members that must not be dialled while the log, which will remove them, is replayed.</summary>
    public IReadOnlyList<ulong> FormerMembers { get; init; } = [];

    /// <summary>The server version that is reported to peers.</summary>
    public string ServerVersion { get; init; } = EtcdVersion.Server;

    /// <summary>The election timeout, from which the dial and request timeouts are derived.</summary>
    public TimeSpan ElectionTimeout { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>Limits for opening a connection.</summary>
    public ConnectTimeouts Connect => new(ElectionTimeout, Time);

    /// <summary>A stream that receives nothing for this long, not even a link heartbeat, is reopened.</summary>
    public TimeSpan ReadTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>A connection that accepts no data for this long is closed.</summary>
    public TimeSpan WriteTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Interval of link heartbeats on an idle stream. Raising the timeouts does not lengthen it, because the peer that
    /// reads the stream may still use the default read timeout.
    /// </summary>
    public TimeSpan LinkHeartbeatInterval => new[] { ReadTimeout, WriteTimeout, TimeSpan.FromSeconds(5) }.Min() / 3;

    /// <summary>
    /// The initial delay between connection attempts, which doubles up to <see cref="DialRetryMax"/>. It is shorter
    /// than etcd's 100 ms, because a dying process may still accept one connection, and only the next attempt shows
    /// that it is gone.
    /// </summary>
    public TimeSpan DialRetry { get; init; } = TimeSpan.FromMilliseconds(20);

    /// <summary>Longest pause between two attempts to connect.</summary>
    public TimeSpan DialRetryMax { get; init; } = TimeSpan.FromMilliseconds(800);

    /// <summary>The timeout for requests that are forwarded to the leader (see <see cref="PeerClient"/>).</summary>
    public TimeSpan ForwardTimeout => TimeSpan.FromSeconds(5) + (2 * ElectionTimeout);

    /// <summary>The timeout for a peer to hash all its keys, which takes seconds for millions of keys.</summary>
    public TimeSpan HashTimeout => new[] { TimeSpan.FromSeconds(30), ForwardTimeout }.Max();

    /// <summary>Interval of round-trip measurements.</summary>
    public TimeSpan ProbeInterval { get; init; } = TimeSpan.FromSeconds(4);

    /// <summary>The maximum number of queued messages per stream. Excess messages are dropped and reported.</summary>
    public int StreamBuffer { get; init; } = 4096;

    /// <summary>
    /// The maximum queued payload bytes per stream. Payloads share memory with the Raft log, so this also bounds how
    /// much of it the queue keeps alive.
    /// </summary>
    public long StreamBufferBytes { get; init; } = StreamBufferBytesDefault;

    /// <summary>
    /// The maximum number of messages queued for a peer that has no connected stream. Each of them is sent as a
    /// separate HTTP request.
    /// </summary>
    public int PipelineBuffer { get; init; } = 64;

    /// <summary>
    /// The maximum number of concurrent HTTP requests that carry messages to a peer that has no connected stream.
    /// </summary>
    public int PipelineConnections { get; init; } = 4;

    /// <summary>
    /// The rate limit for one snapshot, which leaves bandwidth for log replication; 0 means no limit.
    /// </summary>
    public long SnapshotBytesPerSecond { get; init; }

    /// <summary>Time that a receiver may take to save a snapshot after its last byte.</summary>
    public TimeSpan SnapshotSaveTimeout { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>
    /// The delay before this member rejects a snapshot, for example for lack of disk space or because another one is in
    /// progress. The leader retries as soon as it gets the response, and each attempt costs it a copy of its state.
    /// </summary>
    public TimeSpan FailedSnapshotPause { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The source address of connections to peers; null to let the system choose.</summary>
    public IPAddress? LocalAddress { get; init; }

    /// <summary>
    /// Creates the TLS settings for each connection to an <c>https</c> URL; null for the platform's defaults.
    /// </summary>
    public Func<SslClientAuthenticationOptions>? Tls { get; init; }

    /// <summary>
    /// Creates the <c>Stream</c> for a socket on which messages are received; null to use a NetworkStream.
    /// </summary>
    public Func<Socket, Stream>? OpenStream { get; init; }

    /// <summary>The clock.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Time to connect to <paramref name="url"/> and get a response that needs no work by the peer.</summary>
    public TimeSpan ResponseTimeout(Uri url) => Connect.Total(url.Scheme == Uri.UriSchemeHttps) + ReadTimeout;

    /// <summary>Time to connect to <paramref name="url"/> and deliver a message.</summary>
    public TimeSpan SendTimeout(Uri url) => Connect.Total(url.Scheme == Uri.UriSchemeHttps) + WriteTimeout;

    /// <summary>
    /// Returns whether a queue may take a message with a payload of the given size. An empty queue accepts any size, or
    /// a message above the limit could never be sent. Heartbeats, votes and reads do not depend on the limit.
    /// </summary>
    internal bool HasRoom(long queuedBytes, Message message, long size) =>
        queuedBytes == 0 || queuedBytes + size <= StreamBufferBytes
        || message.Type is not (MessageType.App or MessageType.Prop);
}
