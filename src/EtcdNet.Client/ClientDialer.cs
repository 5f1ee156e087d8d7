using System.Net.Security;
using EtcdNet.Protocol.Etcdserverpb;
using Grpc.Core;

namespace EtcdNet.Client;

/// <summary>Selects the endpoint of a client.</summary>
internal static class ClientDialer
{
    private static readonly TimeSpan s_limitMax = TimeSpan.FromDays(24);

    /// <summary>Returns a connection to the first of the candidates that responds.</summary>
    /// <exception cref="ClientCallException">No endpoint responds, or the credentials are rejected.</exception>
    public static async Task<ClientConnection> ConnectAsync(
        ClientSettings options, EtcdUrl[] candidates, SslClientAuthenticationOptions tls,
        CancellationToken cancellation)
    {
        var failures = new List<string>();
        RpcException? last = null;
        for (int i = 0; i < candidates.Length; i++)
        {
            EtcdUrl endpoint = candidates[i];
            using var timeout = new CancellationTokenSource(Timeout.InfiniteTimeSpan, options.Time);
            using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation, timeout.Token);
            // An endpoint also gets the request timeout if no other one will be tried.
            bool isLast = options.ChecksMembers ? options.Endpoints.Count == 1 : i + 1 == candidates.Length;
            if (!isLast && options.DialTimeout > TimeSpan.Zero)
                timeout.CancelAfter(options.DialTimeout < s_limitMax ? options.DialTimeout : s_limitMax);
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
                    throw new ClientCallException(error.StatusCode, options.Describe(error, endpoint))
                    {
                        Cause = error,
                        IsLogin = true,
                    };
                }
                last = error;
                failures.Add(limit.IsCancellationRequested
                    ? options.DescribeSilence(endpoint)
                    : options.Describe(error, endpoint));
            }
        }
        throw new ClientCallException(
            StatusCode.Unavailable,
            failures is [var only] ? only : $"no endpoint is available:\n  {string.Join("\n  ", failures)}")
        {
            Cause = last,
            IsLogin = options.LogsIn,
            // Some rejections of a login, such as that of a user without a password, have no status code.
            IsTransient = last is not { StatusCode: StatusCode.Unknown } || CallErrors.IsUnavailable(last),
        };
    }

    /// <summary>Makes a call that changes nothing, so that a later write is not the first contact.</summary>
    private static async Task ProbeAsync(
        ClientConnection connection, ClientSettings options, CancellationToken cancellation)
    {
        if (options.LogsIn && !options.ChecksMembers)
        {
            await connection.AuthenticateAsync(cancellation).ConfigureAwait(false);
            return;
        }
        try
        {
            await connection.CallAsync(EtcdMethods.Status, new StatusRequest(), cancellation).ConfigureAwait(false);
        }
        catch (RpcException error) when (!CallErrors.IsUnavailable(error))
        {
            // A rejection also shows that the member responds.
        }
        // The first call logs in, because checking a password can take longer than the dial timeout.
        connection.Expire(connection.Headers);
    }
}
