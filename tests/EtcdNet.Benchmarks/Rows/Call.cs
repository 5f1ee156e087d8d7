using System.Text;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using Google.Protobuf;

namespace EtcdNet.Benchmarks.Rows;

/// <summary>
/// A request sent over gRPC, through the JSON gateway (<c>/v3/…</c>), or to the v2 API if the message is a
/// <see cref="Request"/>.
/// </summary>
internal sealed record Call(string Path, IMessage Message)
{
    /// <summary>Whether the request uses HTTP/1.1 instead of gRPC.</summary>
    public bool IsHttp => Message is Request || Path.StartsWith("/v3/", StringComparison.Ordinal);

    /// <summary>The request headers.</summary>
    public string[] Headers => Message switch
    {
        Request v2 => [$":method: {v2.Method}", "content-type: application/x-www-form-urlencoded"],
        _ when IsHttp => ["content-type: application/json"],
        _ => ["content-type: application/grpc", "te: trailers"],
    };

    /// <summary>Returns the encoded request body, which may be empty.</summary>
    public byte[] Body() => Message switch
    {
        Request v2 => v2.HasVal ? Encoding.UTF8.GetBytes($"value={Uri.EscapeDataString(v2.Val)}") : [],
        _ when IsHttp => Encoding.UTF8.GetBytes(JsonFormatter.Default.Format(Message)),
        _ => GrpcFrames.Encode(Message),
    };
}
