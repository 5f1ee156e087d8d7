using System.Diagnostics;
using System.Net.Security;
using EtcdNet.Client;
using EtcdNet.CommandClient;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Cli.Client;

/// <summary>The result of a member's health check.</summary>
/// <param name="Endpoint">The member's endpoint.</param>
/// <param name="Problem">The problem; null if the member is healthy.</param>
/// <param name="Took">The duration of the check.</param>
internal sealed record MemberHealth(EtcdUrl Endpoint, string? Problem, TimeSpan Took)
{
    /// <summary>Whether the member completed a quorum read, regardless of alarms.</summary>
    public bool Serves { get; init; }
}

/// <summary>Checks a member's health with a linearizable read, then checks its alarms.</summary>
/// <param name="options">The client options. The request timeout covers the entire check.</param>
/// <param name="tls">Used if an endpoint's scheme requires TLS.</param>
internal sealed class HealthCheck(ClientOptions options, SslClientAuthenticationOptions tls)
{
    private static readonly TimeSpan s_limitMax = TimeSpan.FromDays(24);

    /// <summary>Checks one member.</summary>
    public async Task<MemberHealth> OfAsync(EtcdUrl endpoint)
    {
        long started = Stopwatch.GetTimestamp();
        using var limit = new CancellationTokenSource(options.RequestTimeout < s_limitMax ? options.RequestTimeout : s_limitMax);
        string? problem;
        bool serves = false;
        try
        {
            using var connection = new ClientConnection(endpoint, new CommandSettings(options), tls);
            await connection.AuthenticateAsync(limit.Token).ConfigureAwait(false);
            await IgnoreRejectionAsync(ReadAsync(connection, limit.Token)).ConfigureAwait(false);
            serves = true;
            StatusResponse? status = await IgnoreRejectionAsync(
                connection.CallAsync(EtcdMethods.Status, new StatusRequest(), limit.Token)).ConfigureAwait(false);
            problem = status is { Errors.Count: > 0 } ? string.Join(", ", status.Errors.Select(static error => error.Trim())) : null;
        }
        catch (RpcException error)
        {
            problem = limit.IsCancellationRequested
                ? $"no response within {GoValue.FormatDuration(options.RequestTimeout)}. "
                    + ClientFailure.TimeoutAdvice(options)
                : await HttpProbe.ReadWaitAsync(error, endpoint, tls, limit.Token).ConfigureAwait(false)
                    ?? ClientFailure.Explain(error, endpoint, options);
        }
        return new MemberHealth(endpoint, problem, Stopwatch.GetElapsedTime(started)) { Serves = serves };
    }

    /// <summary>Makes a linearizable read. Like etcd's client, it retries if a leader change fails the read.</summary>
    public static async Task<RangeResponse> ReadAsync(ClientConnection connection, CancellationToken cancellation)
    {
        while (true)
        {
            try
            {
                var request = new RangeRequest { Key = ByteString.CopyFromUtf8("health"), KeysOnly = true };
                return await connection.CallAsync(EtcdMethods.Range, request, cancellation).ConfigureAwait(false);
            }
            catch (RpcException error) when (error.Status.Detail == EtcdError.LeaderChanged.Message)
            {
                // The leader changed during the read, so retry it.
            }
        }
    }

    /// <summary>
    /// Returns null if the call is rejected for lack of permission or because the member is a learner. Neither is
    /// unhealthy: permissions are checked after the quorum confirms a read, and learners serve no linearizable reads.
    /// </summary>
    private static async Task<T?> IgnoreRejectionAsync<T>(Task<T> call)
        where T : class
    {
        try
        {
            return await call.ConfigureAwait(false);
        }
        catch (RpcException error) when (error.StatusCode == StatusCode.PermissionDenied
            || error.Status.Detail == EtcdError.UserEmpty.Message || error.Status.Detail == EtcdError.NotSupportedForLearner.Message)
        {
            return null;
        }
    }
}
