using System.Net.Security;
using EtcdNet.CommandClient;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Protocol.Etcdserverpb;
using Grpc.Core;

namespace EtcdNet.Cli.Client;

/// <summary>Selects the endpoint of a client command.</summary>
internal static class ClientDialer
{
    private static readonly TimeSpan s_limitMax = TimeSpan.FromDays(24);

    /// <summary>Returns an authenticated connection to the first endpoint that responds.</summary>
    /// <exception cref="ClientCallException">No endpoint responds, or the credentials are rejected.</exception>
    public static async Task<ClientConnection> ConnectAsync(
        ClientOptions options, SslClientAuthenticationOptions tls, CancellationToken cancellation)
    {
        var failures = new List<string>();
        RpcException? last = null;
        for (int i = 0; i < options.Endpoints.Count; i++)
        {
            EtcdUrl endpoint = options.Endpoints[i];
            using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
            // The last endpoint also gets the request timeout, because no endpoint is left to try.
            if (i + 1 < options.Endpoints.Count && options.DialTimeout > TimeSpan.Zero)
                limit.CancelAfter(options.DialTimeout < s_limitMax ? options.DialTimeout : s_limitMax);
            var connection = new ClientConnection(endpoint, options, tls);
            try
            {
                await ProbeAsync(connection, options, limit.Token).ConfigureAwait(false);
                return connection;
            }
            catch (RpcException error)
            {
                connection.Dispose();
                cancellation.ThrowIfCancellationRequested();
                // Wrong credentials are wrong for every member.
                if (error.StatusCode == StatusCode.InvalidArgument)
                {
                    throw new ClientCallException(error.StatusCode, ClientFailure.Describe(error, endpoint, options))
                    {
                        Cause = error,
                        IsLogin = true,
                    };
                }
                last = error;
                failures.Add(limit.IsCancellationRequested
                    ? $"{endpoint}: no response within {GoValue.FormatDuration(options.DialTimeout)} "
                        + $"(--{options.FlagPrefix}dial-timeout)"
                    : ClientFailure.Describe(error, endpoint, options));
            }
        }
        throw new ClientCallException(
            StatusCode.Unavailable,
            failures is [var only] ? only : $"no endpoint is available:\n  {string.Join("\n  ", failures)}")
        {
            Cause = last,
            IsLogin = options.LogsIn,
            // Some rejections of a login, such as that of a user without a password, have no status code.
            IsTransient = last is not { StatusCode: StatusCode.Unknown } || ClientFailure.IsUnavailable(last),
        };
    }

    /// <summary>Makes a call that changes nothing, so that a later write is not the first contact.</summary>
    private static async Task ProbeAsync(
        ClientConnection connection, ClientOptions options, CancellationToken cancellation)
    {
        if (options.LogsIn)
        {
            await connection.AuthenticateAsync(cancellation).ConfigureAwait(false);
            return;
        }
        try
        {
            await connection.CallAsync(EtcdMethods.Status, new StatusRequest(), cancellation).ConfigureAwait(false);
        }
        catch (RpcException error) when (!ClientFailure.IsUnavailable(error))
        {
            // A rejection also shows that the member responds.
        }
    }
}
