using System.Text;

namespace EtcdNet.Benchmarks.Http2;

/// <summary>
/// HPACK header blocks for calls to one gRPC method. As with real clients, the first call on a connection fills the
/// server's dynamic table and later calls send only indexes.
/// </summary>
internal sealed class HeaderBlocks(Uri server, string path)
{
    /// <summary>The block of the first call.</summary>
    public byte[] First { get; } =
    [
        // :method POST and :scheme from the static table, then literals that are added to the dynamic table.
        0x83, Scheme(server), 0x44, .. Text(path), 0x41, .. Text(server.Authority), 0x5f, .. Text("application/grpc"),
        0x40, .. Text("te"), .. Text("trailers"),
    ];

    /// <summary>The block for all later calls. The newest dynamic table entry has index 62.</summary>
    public byte[] Next { get; } = [0x83, Scheme(server), 0x80 | 65, 0x80 | 64, 0x80 | 63, 0x80 | 62];

    private static byte Scheme(Uri server) => (byte)(server.Scheme == Uri.UriSchemeHttps ? 0x87 : 0x86);

    private static byte[] Text(string text) =>
        text.Length < 127 ? [(byte)text.Length, .. Encoding.ASCII.GetBytes(text)] : throw new ArgumentException("too long for one byte of length", nameof(text));
}
