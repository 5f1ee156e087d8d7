using System.Diagnostics.CodeAnalysis;
using System.Net.Security;
using EtcdNet.Client;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Peer.Transport;
using EtcdNet.Protocol;
using EtcdNet.Runtime;
using Grpc.Core;

namespace EtcdNet.CommandClient;

/// <summary>The settings of commands and discovery: the server's TLS and dialer, and advice naming flags.</summary>
internal sealed record CommandSettings : ClientSettings
{
    // The keepalive minimums are those of grpc-go, because servers close connections that ping too often.
    private static readonly TimeSpan s_keepAliveTimeMin = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_keepAliveTimeoutMin = TimeSpan.FromSeconds(1);

    private readonly ClientOptions _flags;

    [SetsRequiredMembers]
    public CommandSettings(ClientOptions flags)
    {
        _flags = flags;
        (Endpoints, DialTimeout, RequestTimeout) = (flags.Endpoints, flags.DialTimeout, flags.RequestTimeout);
        PingDelay = flags.KeepAliveTime > TimeSpan.Zero
            ? Max(s_keepAliveTimeMin, flags.KeepAliveTime)
            : Timeout.InfiniteTimeSpan;
        PingTimeout = Max(s_keepAliveTimeoutMin, flags.KeepAliveTimeout);
        ResponseBytesMax = flags.ResponseBytesMax;
        Login = flags.LogsIn ? (flags.User, flags.Password) : null;
    }

    public override TimeSpan CallTimeout => DialTimeout + RequestTimeout;

    public override DateTime? CallDeadline => WallClock.Now().UtcDateTime + CallTimeout;

    /// <summary>Returns the options of a command's client.</summary>
    public static ClientOptions OptionsOf(ClusterClient client) => ((CommandSettings)client.Options)._flags with
    {
        Endpoints = client.Options.Endpoints,
        DialTimeout = client.Options.DialTimeout,
        RequestTimeout = client.Options.RequestTimeout,
    };

    public override SslClientAuthenticationOptions LoadTls() => ClientTls.Load(_flags);

    public override Func<SocketsHttpConnectionContext, CancellationToken, ValueTask<Stream>> DialerOf(
        EtcdUrl endpoint, TimeSpan? timeout) => EndpointAddress.Of(endpoint) is null
        ? throw new ConfigurationException($"invalid host in {endpoint}")
        : BoundDialer.CallbackFor(endpoint, timeout);

    public override string Describe(RpcException error, EtcdUrl endpoint) =>
        ClientFailure.Describe(error, endpoint, _flags);

    public override string DescribeSilence(EtcdUrl endpoint) =>
        $"{endpoint}: no response within {GoValue.FormatDuration(DialTimeout)} (--{_flags.FlagPrefix}dial-timeout)";

    public override string RejectionAdvice(string message) => ClientFailure.RejectionAdvice(message, _flags);

    private static TimeSpan Max(TimeSpan a, TimeSpan b) => a > b ? a : b;
}
