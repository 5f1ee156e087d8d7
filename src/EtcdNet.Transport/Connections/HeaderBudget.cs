using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Primitives;

namespace EtcdNet.Transport.Connections;

/// <summary>
/// Bounds the memory for the headers of a connection's open requests. With HPACK, a few bytes on the wire can stand
/// for large headers, and Kestrel limits only each single request.
/// </summary>
/// <param name="charging">Receives each request, so that the transport can stop counting its headers.</param>
internal sealed class HeaderBudget(Action<IFeatureCollection> charging)
{
    /// <summary>
    /// The header bytes, as HPACK counts them, that each request may use without drawing on the shared budget.
    /// </summary>
    public const int BytesPerRequest = 4 << 10;

    /// <summary>
    /// The shared budget: the total header bytes that a connection's open requests may use beyond their per-request
    /// allowance.
    /// </summary>
    public const int SharedBytes = 4 << 20;

    private const int BytesPerField = 32;

    private long _used;

    /// <summary>Whether the open requests use more than they may.</summary>
    public bool IsExceeded => Volatile.Read(ref _used) > SharedBytes;

    /// <summary>
    /// Charges the shared budget for the header bytes that exceed the per-request allowance, and returns that amount.
    /// If it is not zero, the caller must call <see cref="Release"/> when the request ends.
    /// </summary>
    public int Charge(IFeatureCollection features, IHeaderDictionary headers)
    {
        charging(features);
        int charged = ExcessOf(headers);
        if (charged > 0)
            Interlocked.Add(ref _used, charged);
        return charged;
    }

    /// <summary>Returns the header bytes that exceed the per-request allowance.</summary>
    public static int ExcessOf(IHeaderDictionary headers)
    {
        int size = 0;
        foreach ((string name, StringValues values) in headers)
        {
            foreach (string? value in values)
                size += BytesPerField + name.Length + (value?.Length ?? 0);
        }
        return Math.Max(0, size - BytesPerRequest);
    }

    /// <summary>Returns an ended request's charge to the budget.</summary>
    public void Release(int charged) => Interlocked.Add(ref _used, -charged);
}
