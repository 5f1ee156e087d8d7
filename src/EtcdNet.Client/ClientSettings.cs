using System.Net.Security;
using Grpc.Core;

namespace EtcdNet.Client;

/// <summary>
/// The settings of connections, and the parts in which the package and the commands differ: TLS, dialing, and the names
/// of the settings in error messages.
/// </summary>
internal abstract record ClientSettings
{
    public required IReadOnlyList<EtcdUrl> Endpoints { get; init; }

    /// <summary>The connect timeout; zero for none.</summary>
    public required TimeSpan DialTimeout { get; init; }

    /// <summary>The timeout of a request on an open connection.</summary>
    public required TimeSpan RequestTimeout { get; init; }

    /// <summary>The silence after which an HTTP/2 ping is sent, if calls are open.</summary>
    public required TimeSpan PingDelay { get; init; }

    public required TimeSpan PingTimeout { get; init; }

    /// <summary>The clock of all timeouts, pauses and renewals above the HTTP/2 connection.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>The size above which a response fails its call; null for no limit.</summary>
    public int? ResponseBytesMax { get; init; }

    /// <summary>The name and the password; null for no login.</summary>
    public (string User, string Password)? Login { get; init; }

    public bool LogsIn => Login is not null;

    /// <summary>Whether to leave a member that is silent or has no leader before a call times out.</summary>
    public bool ChecksMembers { get; init; }

    /// <summary>How long one attempt of a unary call can take.</summary>
    public virtual TimeSpan CallTimeout => RequestTimeout;

    /// <summary>The deadline that a unary call sends to the member if it starts now.</summary>
    public virtual DateTime? CallDeadline => null;

    /// <summary>Reads the TLS files.</summary>
    public abstract SslClientAuthenticationOptions LoadTls();

    /// <summary>Returns the <see cref="SocketsHttpHandler.ConnectCallback"/> for an endpoint.</summary>
    public abstract Func<SocketsHttpConnectionContext, CancellationToken, ValueTask<Stream>> DialerOf(
        EtcdUrl endpoint, TimeSpan? timeout);

    /// <summary>Returns the endpoint followed by the explanation of a failure.</summary>
    public abstract string Describe(RpcException error, EtcdUrl endpoint);

    /// <summary>Says that an endpoint has not responded within the dial timeout.</summary>
    public abstract string DescribeSilence(EtcdUrl endpoint);

    /// <summary>Returns a sentence to append to a server's error message; empty if there is no advice.</summary>
    public abstract string RejectionAdvice(string message);
}
