using System.Net;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using Google.Protobuf;

namespace EtcdNet.Benchmarks;

/// <summary>A client that repeats one kind of request without pausing, even if it is rejected.</summary>
internal sealed class Flooder(Uri server, string kind, Dictionary<string, string> token) : IDisposable
{
    public const string User = "flooder";

    private static readonly byte[] s_put = FloodRun.Put("flood", 1024);

    private static readonly byte[] s_deletion =
        GrpcFrames.Encode(new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("missing") });

    private static readonly byte[] s_login =
        GrpcFrames.Encode(new AuthenticateRequest { Name = User, Password = User });

    // A login waits for the password hashes of all other callers, which takes over 30 s on a slow machine.
    private static readonly TimeSpan s_callLimit = TimeSpan.FromMinutes(2);

    private readonly GrpcTestClient _grpc = new(server);
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });

    public static IReadOnlyList<string> Kinds { get; } = ["puts", "empty deletions", "logins", "v2 sets"];

    /// <summary>Sends one request at a time until the token is canceled.</summary>
    public async Task<(int Served, int Rejected)> RunAsync(CancellationToken over)
    {
        int served = 0, rejected = 0;
        while (!over.IsCancellationRequested)
        {
            if (await SendAsync())
                served++;
            else
                rejected++;
        }
        return (served, rejected);
    }

    public void Dispose()
    {
        _grpc.Dispose();
        _http.Dispose();
    }

    private Task<bool> SendAsync() => kind switch
    {
        "puts" => CallAsync(FloodRun.PutPath, s_put, GrpcStatus.ResourceExhausted),
        "empty deletions" => CallAsync("/etcdserverpb.KV/DeleteRange", s_deletion, rejection: null),
        "logins" => CallAsync("/etcdserverpb.Auth/Authenticate", s_login, GrpcStatus.Unavailable),
        _ => SetAsync(),
    };

    private async Task<bool> CallAsync(string path, byte[] request, GrpcStatus? rejection)
    {
        GrpcReply<byte[]> reply = await _grpc.CallBytesAsync(path, request, token, s_callLimit);
        return reply.Status == GrpcStatus.OK || reply.Status == rejection
            ? reply.Status == GrpcStatus.OK
            : throw new GrpcCallException(reply.Status, reply.Message);
    }

    private async Task<bool> SetAsync()
    {
        using HttpResponseMessage response = await _http.PutAsync(new Uri(server, "v2/keys/flood?value=v"), null);
        if (response.StatusCode == HttpStatusCode.TooManyRequests)
            return false;
        response.EnsureSuccessStatusCode();
        return true;
    }
}
