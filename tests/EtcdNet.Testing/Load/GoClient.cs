using System.Diagnostics;
using EtcdNet.Protocol;
using EtcdNet.Testing.Clients;
using Google.Protobuf;

namespace EtcdNet.Testing.Load;

/// <summary>
/// Sends calls as etcd's Go client does: round robin over one connection per endpoint, with that client's headers and
/// retry rules. Methods have names such as <c>KV/Put</c>. Thread-safe.
/// </summary>
public sealed class GoClient(string name, Endpoints endpoints, int firstTurn, CallLog log) : IDisposable
{
    private const int AttemptsMax = 100;
    private static readonly TimeSpan s_backoff = TimeSpan.FromMilliseconds(25);
    private readonly (Uri Url, GrpcTestClient Client)[] _members =
        [.. endpoints.All.Select(url => (url, new GrpcTestClient(url, endpoints.Tls)))];

    private int _turn = firstTurn - 1;

    /// <summary>The name of this client in the log.</summary>
    public string Name => name;

    /// <summary>The deadline of a call with all its attempts. The default is that of etcdctl.</summary>
    public TimeSpan CallLimit { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Sends a unary call and records its outcome. All failures are returned as a status.</summary>
    public async Task<GrpcReply<T>> CallAsync<T>(string method, IMessage request)
        where T : class, IMessage<T>, new()
    {
        long start = Stopwatch.GetTimestamp();
        for (int attempt = 1; ; attempt++)
        {
            (Uri url, GrpcTestClient client) = Next();
            GrpcReply<T> reply = await AttemptAsync<T>(
                client, method, request, CallLimit - Stopwatch.GetElapsedTime(start));
            if (IsRejection(reply.Status, reply.Message))
                log.Rejected($"{name}: {url.Host} rejected {method}: {reply.Message}");
            if (attempt == AttemptsMax || !MayRetry(method, reply.Status, reply.Message))
            {
                log.Ended(name, start, reply.Status, $"{method} at {url.Host}, attempt {attempt}: {reply.Message}");
                return reply;
            }

            if (attempt % ((_members.Length / 2) + 1) == 0)
                await SimulatedDelay.PassAsync(s_backoff);
        }
    }

    /// <summary>Sends one attempt of a unary call to one member.</summary>
    public static async Task<GrpcReply<T>> AttemptAsync<T>(
        GrpcTestClient client, string method, IMessage request, TimeSpan limit, string? token = null)
        where T : class, IMessage<T>, new()
    {
        int milliseconds = Math.Max(1, (int)limit.TotalMilliseconds);
        using var deadline = new CancellationTokenSource(milliseconds);
        Dictionary<string, string> headers = Headers("grpc-timeout", $"{milliseconds}m");
        if (token is not null)
            headers["token"] = token;
        try
        {
            return await client.CallRawAsync<T>(
                $"/etcdserverpb.{method}", GrpcFrames.Encode(request), headers, deadline.Token);
        }
        catch (Exception error) when (CallFailure.IsBroken(error))
        {
            return error is OperationCanceledException
                ? new GrpcReply<T>(GrpcStatus.DeadlineExceeded, "context deadline exceeded", null)
                : new GrpcReply<T>(GrpcStatus.Unavailable, error.Message, null);
        }
    }

    /// <summary>Opens a stream that requires a leader on the next member, and returns it with that member.</summary>
    public (GrpcStream<TRequest, TResponse> Stream, string Host) Open<TRequest, TResponse>(string method)
        where TRequest : class, IMessage<TRequest>
        where TResponse : class, IMessage<TResponse>, new()
    {
        (Uri url, GrpcTestClient client) = Next();
        return (client.Open<TRequest, TResponse>($"/etcdserverpb.{method}", Headers("hasleader", "true")), url.Host);
    }

    /// <inheritdoc/>
    public void Dispose() => Array.ForEach(_members, static member => member.Client.Dispose());

    private static Dictionary<string, string> Headers(string key, string value) =>
        new() { ["client-api-version"] = "3.5", [key] = value };

    private static bool MayRetry(string method, GrpcStatus status, string message) =>
        status == GrpcStatus.Unavailable
        && (method is "KV/Range" || message is "there is no connection available" or "there is no address available");

    private static bool IsRejection(GrpcStatus status, string message) =>
        status is not (GrpcStatus.OK or GrpcStatus.DeadlineExceeded)
        && !message.StartsWith("etcdserver: request timed out");

    private (Uri Url, GrpcTestClient Client) Next() => _members[Interlocked.Increment(ref _turn) % _members.Length];
}
