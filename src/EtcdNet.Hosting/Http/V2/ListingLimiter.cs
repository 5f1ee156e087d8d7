using System.Diagnostics.CodeAnalysis;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Server.V2;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Hosting.Http.V2;

/// <summary>
/// Limits how many large directory listings are in memory at once. Each holds a copy of a subtree, and occupies one
/// slot until its response is written.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "A SemaphoreSlim without a wait handle needs no disposal.")]
internal sealed class ListingLimiter
{
    /// <summary>The maximum number of concurrent large listings.</summary>
    public const int SlotCount = 4;

    // Listings up to this size need no slot, so they are not delayed when stalled clients hold all slots.
    private const int SmallBytesMax = 64 << 10;
    private const int NodeBytes = 128;

    private readonly SemaphoreSlim _slots = new(SlotCount);

    /// <summary>How long a request waits for a slot.</summary>
    public TimeSpan WaitMax { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>Returns whether a node is a listing that needs a slot.</summary>
    public static bool IsLarge(V2Node? node)
    {
        if (node is not { Nodes.Count: > 0 })
            return false;
        long bytes = 0;
        var pending = new Stack<V2Node>([node]);
        while (pending.TryPop(out V2Node? directory))
        {
            foreach (V2Node child in directory.Nodes)
            {
                bytes += NodeBytes + child.Key.Length + child.Value.Length;
                if (bytes > SmallBytesMax)
                    return true;
                if (child.Dir)
                    pending.Push(child);
            }
        }
        return false;
    }

    /// <summary>Takes a slot if one is free.</summary>
    public bool TryEnter() => _slots.Wait(0);

    /// <summary>Waits for a slot.</summary>
    /// <exception cref="V2RejectedException">No slot became free in time.</exception>
    public async Task EnterAsync(CancellationToken cancellation)
    {
        if (!await _slots.WaitAsync(WaitMax, cancellation).ConfigureAwait(false))
            throw new V2RejectedException(StatusCodes.Status429TooManyRequests, "too many concurrent v2 listings");
    }

    /// <summary>Releases a slot.</summary>
    public void Exit() => _slots.Release();
}
