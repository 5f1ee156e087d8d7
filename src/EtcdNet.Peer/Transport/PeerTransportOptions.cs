using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using EtcdNet.Server;

namespace EtcdNet.Peer.Transport;

/// <summary>Settings of a <see cref="PeerTransport"/>. Defaults are etcd's unless a reason is given.</summary>
public sealed class PeerTransportOptions
{
    /// <summary>This member.</summary>
    public required ulong MemberId { get; init; }

    /// <summary>Its cluster; members of another one are refused.</summary>
    public required ulong ClusterId { get; init; }

    /// <summary>The URLs at which other members find this one.</summary>
    public required IReadOnlyList<string> AdvertisedUrls { get; init; }

    /// <summary>The release that others take us for.</summary>
    public string ServerVersion { get; init; } = EtcdVersion.Server;

    /// <summary>The election timeout, from which the dial and request timeouts are derived.</summary>
    public TimeSpan ElectionTimeout { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>Limits for opening a connection.</summary>
    public ConnectTimeouts Connect => new(ElectionTimeout, Time);

    /// <summary>A stream on which nothing comes for so long, not even a link heartbeat, is opened anew.</summary>
    public TimeSpan ReadTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>A connection that takes no byte for so long is closed.</summary>
    public TimeSpan WriteTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Interval of link heartbeats on an idle stream. Raising the timeouts does not lengthen it, because the peer that
    /// reads the stream may still use the default read timeout.
    /// </summary>
    public TimeSpan LinkHeartbeatInterval => new[] { ReadTimeout, WriteTimeout, TimeSpan.FromSeconds(5) }.Min() / 3;

    /// <summary>
    /// First pause between two attempts to connect; doubles up to <see cref="DialRetryMax"/>. Shorter than etcd's (100 ms): a dying
    /// process may still take one connection, and the next attempt shows that it is gone.
    /// </summary>
    public TimeSpan DialRetry { get; init; } = TimeSpan.FromMilliseconds(20);

    /// <summary>Longest pause between two attempts to connect.</summary>
    public TimeSpan DialRetryMax { get; init; } = TimeSpan.FromMilliseconds(800);

    /// <summary>Time that the leader may take to answer what was passed on to it (<see cref="PeerClient"/>).</summary>
    public TimeSpan QuestionTimeout => TimeSpan.FromSeconds(5) + (2 * ElectionTimeout);

    /// <summary>Time that a member may take to hash all its keys: some seconds for some million.</summary>
    public TimeSpan HashTimeout => new[] { TimeSpan.FromSeconds(30), QuestionTimeout }.Max();

    /// <summary>Interval of round-trip measurements.</summary>
    public TimeSpan ProbeInterval { get; init; } = TimeSpan.FromSeconds(4);

    /// <summary>Most messages that wait for one stream; what does not fit is dropped and reported.</summary>
    public int StreamBuffer { get; init; } = 4096;

    /// <summary>Most payload bytes that wait for one stream. The payloads are those of the log, so this bounds what the log must keep.</summary>
    public long StreamBufferBytes { get; init; } = 256 << 20;

    /// <summary>Most messages that wait while there is no stream.</summary>
    public int PipelineBuffer { get; init; } = 64;

    /// <summary>Most requests at once while there is no stream.</summary>
    public int PipelineConnections { get; init; } = 4;

    /// <summary>Most bytes of one snapshot a second, so that sending it leaves room for the log; 0 means no limit.</summary>
    public long SnapshotBytesPerSecond { get; init; }

    /// <summary>Time that a receiver may take to save a snapshot after its last byte.</summary>
    public TimeSpan SnapshotSaveTimeout { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>
    /// How long a leader waits for the answer to a snapshot that this member could not take, for want of room or because another one is under
    /// way. With the answer it begins to send the next one, which costs it a copy of its state.
    /// </summary>
    public TimeSpan FailedSnapshotPause { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Address that connections to other members leave from; null: the system picks one.</summary>
    public IPAddress? LocalAddress { get; init; }

    /// <summary>Makes the TLS settings of one connection to a member with an <c>https</c> URL; null: the platform's.</summary>
    public Func<SslClientAuthenticationOptions>? Tls { get; init; }

    /// <summary>Makes a stream of a connected socket, on which messages of another member will come; null: .NET's.</summary>
    public Func<Socket, Stream>? OpenStream { get; init; }

    /// <summary>Runs work when what has come on all those streams is read; null without them.</summary>
    public Action<IThreadPoolWorkItem>? PostLast { get; init; }

    /// <summary>The clock.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Time to connect to <paramref name="url"/> and get a response that needs no work by the peer.</summary>
    public TimeSpan ResponseTimeout(Uri url) => Connect.Total(url.Scheme == Uri.UriSchemeHttps) + ReadTimeout;

    /// <summary>Time to connect to <paramref name="url"/> and deliver a message.</summary>
    public TimeSpan SendTimeout(Uri url) => Connect.Total(url.Scheme == Uri.UriSchemeHttps) + WriteTimeout;
}
