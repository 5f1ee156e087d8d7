using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Primitives;

namespace EtcdNet.Grpc.Transport;

/// <summary>
/// Bounds the memory for the headers of a connection's open requests. With HPACK, a few bytes on the wire can stand
/// for large headers, and Kestrel limits only each single request.
/// </summary>
internal sealed class HeaderBudget
{
    /// <summary>The size that the headers of every request may have, as HPACK counts it.</summary>
    public const int BytesPerRequest = 4 << 10;

    /// <summary>What the open requests of a connection may use beyond that, in total.</summary>
    public const int SharedBytes = 4 << 20;

    private const int BytesPerField = 32;

    private long _used;

    /// <summary>Whether the open requests use more than they may.</summary>
    public bool IsExceeded => Volatile.Read(ref _used) > SharedBytes;

    /// <summary>Charges a request. If the result is not zero, <see cref="Release"/> must follow.</summary>
    public int Charge(IHeaderDictionary headers)
    {
        int size = 0;
        foreach ((string name, StringValues values) in headers)
        {
            foreach (string? value in values)
                size += BytesPerField + name.Length + (value?.Length ?? 0);
        }
        int charged = Math.Max(0, size - BytesPerRequest);
        if (charged > 0)
            Interlocked.Add(ref _used, charged);
        return charged;
    }

    /// <summary>Drops the headers of a request that has ended: Kestrel keeps them until the response is read.</summary>
    public void Release(IHeaderDictionary headers, int charged)
    {
        headers.Clear();
        Interlocked.Add(ref _used, -charged);
    }
}
