using System.Collections;

namespace EtcdNet.Storage.Bolt;

/// <summary>
/// Checks the page usage of a bbolt file: each page must either belong to exactly one node or be free.
/// </summary>
internal sealed class BoltPageMap
{
    private readonly Dictionary<ulong, uint> _nodes = [];
    private readonly List<ulong> _twice = [];

    /// <summary>Records the pages of a node. The caller must report each node exactly once.</summary>
    public void Add(ulong page, uint overflow)
    {
        if (!_nodes.TryAdd(page, overflow))
            _twice.Add(page);
    }

    /// <summary>Returns one message for each inconsistency.</summary>
    public IEnumerable<string> FindProblems(BoltDatabase database, BoltFreelist? freelist)
    {
        var used = new BitArray(checked((int)database.Pages));
        if (freelist is not null)
            Add(freelist.Page, freelist.Overflow);
        foreach (ulong page in _twice)
            yield return $"page {page} is referenced twice";
        foreach ((ulong page, uint overflow) in _nodes.OrderBy(static node => node.Key))
        {
            for (ulong id = page; id <= page + overflow; id++)
            {
                if (used[(int)id])
                    yield return $"page {id} belongs to two nodes, one of them at page {page}";
                used[(int)id] = true;
            }
        }
        if (freelist is null)
            yield break;
        foreach (ulong id in freelist.Free)
        {
            if (id < BoltFormat.FreelistId || id >= database.Pages)
                yield return $"page {id} is in the list of free pages, but there are {database.Pages} pages";
            else if (used[(int)id])
                yield return $"page {id} is in use, or free twice";
            else
                used[(int)id] = true;
        }
        for (ulong id = BoltFormat.FreelistId; id < database.Pages; id++)
        {
            if (!used[(int)id])
                yield return $"page {id} is neither in use nor free";
        }
    }
}
