using System.Net;
using System.Text;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.V2;

namespace EtcdNet.Core.V2;

/// <summary>The limits of the v2 API. They are enforced before a request is proposed.</summary>
public static class V2Limits
{
    /// <summary>The maximum number of segments in a key.</summary>
    public const int PathDepthMax = 128;

    /// <summary>The maximum length of a key in bytes.</summary>
    public const int PathBytesMax = 4096;

    /// <summary>
    /// The maximum size of the store as JSON. With the event history, it must fit in the 64 MiB that etcd allows for a
    /// snapshot message.
    /// </summary>
    public const long StoreBytesMax = 32 << 20;

    /// <summary>The most space beyond the store's limit that only users and roles may use.</summary>
    public const long AuthReserveBytes = 1 << 20;

    /// <summary>The maximum number of v2 watches per member.</summary>
    public const int WatchersMax = 10_000;

    // An upper bound of the JSON of a v2 node, not counting its key and value.
    private const int NodeBytes = 256;

    // The length of the internal prefix (/1 or /2) that begins every path and that clients do not see.
    private const int PrefixBytes = 2;

    /// <exception cref="V2RejectedException">The path is too deep or too long.</exception>
    internal static void CheckPath(string path)
    {
        if (path.AsSpan().Count('/') > PathDepthMax + 1)
            throw BadRequest($"the key has more than {PathDepthMax} path segments");
        if (Encoding.UTF8.GetByteCount(path) > PathBytesMax + PrefixBytes)
            throw BadRequest($"the key is longer than {PathBytesMax} bytes");
    }

    /// <summary>Estimates how much a request adds to the store, assuming that it creates every parent.</summary>
    internal static long Growth(Request request) => request.Method == "DELETE" || IsRefresh(request)
        ? 0
        : JsonSize.Of(request.Val)
            + (request.Path.AsSpan().Count('/') * (NodeBytes + (2 * JsonSize.Of(request.Path))));

    // A refresh only changes a TTL and adds no data. A request that creates a key ignores the refresh option.
    private static bool IsRefresh(Request request) =>
        request is { Refresh: true, Method: "PUT" } and not { HasPrevExist: true, PrevExist: false };

    private static V2RejectedException BadRequest(string message) => new((int)HttpStatusCode.BadRequest, message);
}
