using System.Text;
using EtcdNet.Api.Http;
using EtcdNet.Api.V2.Auth;
using EtcdNet.Configuration.Options;
using EtcdNet.Core;
using EtcdNet.Core.Metrics;
using EtcdNet.Core.Policies;
using EtcdNet.Core.Serving;
using EtcdNet.Core.V2;
using EtcdNet.Memory;
using EtcdNet.Peer.Transport;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Transport;
using Microsoft.AspNetCore.Http;
using Serilog;

namespace EtcdNet.Api.V2;

/// <summary>Routes the requests under /v2/.</summary>
internal sealed class V2Endpoints
{
    private readonly RunningMember _member;
    private readonly LimitReporter _limits;
    private readonly ILogger _log;
    private readonly TimeProvider _time;
    private readonly KeysEndpoint _keys;
    private readonly MembersEndpoint _members;
    private readonly StatsEndpoint _stats;
    private readonly V2AuthEndpoints _auth;
    private volatile bool _isReady;

    /// <summary>Creates the endpoints. The token ends waiting requests when the listener shuts down.</summary>
    public V2Endpoints(
        EtcdOptions options, RunningMember member, ClientLimiter? limiter, V2HttpMetrics metrics, TimeProvider time,
        LimitReporter limits, ILogger log, CancellationToken stopping)
    {
        _limits = limits;
        _member = member;
        _time = time;
        _log = log.ForContext<V2Endpoints>();
        bool certificates = options.ClientTls.ClientCertAuth;
        var authorizer = new V2Authorizer(member.V2, certificates, options.Member.BcryptCost, log)
        {
            Limits = limiter is null ? null : new V2LimitGate(limiter),
        };
        // The source is not disposed, because it lives as long as the member and the listener.
        CancellationToken ended =
            CancellationTokenSource.CreateLinkedTokenSource(stopping, member.Divergence.Found).Token;
        _keys = new KeysEndpoint(member.V2, member.Status, authorizer, time, metrics, ended)
        {
            Limits = limits,
        };
        _members = new MembersEndpoint(member, authorizer, new AdminCredentials(member, certificates), _log);
        _stats = new StatsEndpoint(member, options.Name, time);
        _auth = new V2AuthEndpoints(member.V2, authorizer, () => member.Status.Current.ClusterId, time)
        {
            Limits = limits,
        };
    }

    /// <summary>Asks a client to reconnect if the member redirects its clients.</summary>
    public Action<GrpcConnection?> DrainIfRedirecting { get; init; } = static _ => { };

    /// <summary>Collects the peer statistics of /v2/stats.</summary>
    public IPeerObserver PeerObserver => _stats;

    /// <summary>
    /// Starts serving. As in etcd, this waits until the member has joined a quorum and applied its log. Before that,
    /// local reads and permission checks would use the state of the last checkpoint.
    /// </summary>
    public void MarkReady()
    {
        _isReady = true;
        if (_member.Administration.IsAuthEnabled)
        {
            _log.Warning("v3 authentication does not protect the v2 API: any client can list the members, and can read "
                + "and write v2 keys unless v2 authentication is enabled and its guest role is restricted");
        }
    }

    public async Task HandleAsync(HttpContext context)
    {
        try
        {
            await RouteAsync(context).ConfigureAwait(false);
            // Flush a buffered response here, because Kestrel would send it without a deadline.
            if (context.Response is { HasStarted: false, ContentLength: > 0 })
                await new WriteDeadline(_time).FlushAsync(context, context.RequestAborted).ConfigureAwait(false);
        }
        catch (V2RejectedException error) when (!context.Response.HasStarted)
        {
            _limits.Report(error.Limit);
            await V2Responses.WriteErrorAsync(context, error.HttpStatus, error.Message).ConfigureAwait(false);
        }
        catch (MemoryBudgetException error) when (!context.Response.HasStarted)
        {
            context.Response.Headers.RetryAfter = HttpMemory.RetryAfter;
            await V2Responses.WriteErrorAsync(context, StatusCodes.Status503ServiceUnavailable, error.Message)
                .ConfigureAwait(false);
        }
        catch (EtcdException error) when (!context.Response.HasStarted)
        {
            _limits.Report(error.Limit);
            await V2Responses.WriteErrorAsync(context, StatusCodes.Status500InternalServerError, error.Message)
                .ConfigureAwait(false);
        }
        catch (Exception error) when (error is OperationCanceledException or IOException)
        {
            context.Abort();
        }
    }

    private Task RouteAsync(HttpContext context)
    {
        bool isReady = _isReady;
        ServingState state = _member.Serving.State;
        string? reason = isReady ? MemberServing.DataError(state)?.Message : "the member has not joined a quorum yet";
        if (reason is not null)
            return V2Responses.WriteErrorAsync(context, StatusCodes.Status503ServiceUnavailable, reason);
        if ((state & ServingState.Redirecting) != 0)
            DrainIfRedirecting(GrpcConnection.Of(context.Features));
        if (DecodePath(context.RawTarget()) is not { } path)
            HttpResponseWriter.Plain(context, StatusCodes.Status400BadRequest, "400 Bad Request");
        else if (Below(path, "/v2/keys") is { } key)
            return _keys.HandleAsync(context, key);
        else if (Below(path, "/v2/members") is { } name)
            return _members.HandleAsync(context, name.TrimStart('/'));
        else if (path is "/v2/stats/self" or "/v2/stats/leader" or "/v2/stats/store")
            return _stats.HandleAsync(context, path["/v2/stats/".Length..]);
        else if (Below(path, "/v2/auth") is { Length: > 0 })
            return _auth.HandleAsync(context);
        else if (path == "/v2/machines")
            _members.HandleMachines(context);
        else
            HttpResponseWriter.NotFound(context);
        return Task.CompletedTask;
    }

    /// <summary>
    /// Decodes the path of a request target, including %2F, which Kestrel leaves encoded. Returns null if the path is
    /// malformed or not canonical, so that a key can never name a node outside the directory of keys.
    /// </summary>
    internal static string? DecodePath(string target)
    {
        int query = target.IndexOf('?', StringComparison.Ordinal);
        string path = query < 0 ? target : target[..query];
        if (!path.StartsWith('/') && path.Split('/', 4) is [_, _, _, var afterHost])
            path = "/" + afterHost;
        try
        {
            if (path.Contains('%', StringComparison.Ordinal))
                path = UrlDecoder.Decode(Encoding.UTF8.GetBytes(path), plusIsSpace: false);
        }
        catch (V2FormException)
        {
            return null;
        }
        foreach (Range segment in path.AsSpan().Split('/'))
        {
            if (path.AsSpan()[segment] is "." or "..")
                return null;
        }
        return path.Contains("//", StringComparison.Ordinal) ? null : path;
    }

    /// <summary>Returns the rest of the path, or null if it is neither the directory nor inside it.</summary>
    private static string? Below(string path, string directory) =>
        path.StartsWith(directory, StringComparison.Ordinal)
        && (path.Length == directory.Length || path[directory.Length] == '/')
            ? path[directory.Length..]
            : null;
}
