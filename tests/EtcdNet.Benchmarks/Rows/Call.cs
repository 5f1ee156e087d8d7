using System.Text;
using EtcdNet.Testing.Clients;
using Google.Protobuf;

namespace EtcdNet.Benchmarks.Rows;

/// <summary>
/// A request sent over gRPC or through the JSON gateway. <c>Path</c> is a gRPC method path or a gateway path
/// (<c>/v3/…</c>).
/// </summary>
internal sealed record Call(string Path, IMessage Message)
{
    /// <summary>Whether the request goes to the JSON gateway.</summary>
    public bool IsJson => Path.StartsWith("/v3/", StringComparison.Ordinal);

    /// <summary>Returns the encoded request body.</summary>
    public byte[] Body() => IsJson ? Encoding.UTF8.GetBytes(JsonFormatter.Default.Format(Message)) : GrpcFrames.Encode(Message);
}
