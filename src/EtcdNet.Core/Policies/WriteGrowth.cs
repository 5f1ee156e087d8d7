using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Usage;
using Google.Protobuf.Collections;

namespace EtcdNet.Core.Policies;

/// <summary>
/// Computes the most that a Put or Txn can add to one prefix, whichever branches run.
/// </summary>
/// <param name="usage">The current usage.</param>
/// <param name="prefix">The index of the prefix.</param>
/// <param name="claimed">
/// The keys whose space other writes in flight already count on. If null, freed space is not subtracted at all.
/// </param>
internal sealed class WriteGrowth(PrefixUsage usage, int prefix, HashSet<ReadOnlyMemory<byte>>? claimed)
{
    /// <summary>The number of deleted keys that are examined in each branch.</summary>
    private const int DeletedKeysMax = 1000;

    private HashSet<ReadOnlyMemory<byte>>? _freedInBranch;
    private int _keysLeft;

    /// <summary>The keys whose space was subtracted.</summary>
    public HashSet<ReadOnlyMemory<byte>>? Freed { get; private set; }

    /// <summary>Returns the indexes of all prefixes that a request puts keys under; null for none.</summary>
    public static List<int>? PrefixesOf(InternalRaftRequest request, PrefixSet prefixes)
    {
        List<int>? found = null;
        if (request.Put is { } single)
        {
            AddPut(single);
        }
        else
        {
            AddBranch(request.Txn.Success);
            AddBranch(request.Txn.Failure);
        }
        return found;

        void AddBranch(RepeatedField<RequestOp> branch)
        {
            foreach (RequestOp operation in branch)
            {
                if (operation.RequestPut is { } put)
                {
                    AddPut(put);
                }
                else if (operation.RequestTxn is { } nested)
                {
                    AddBranch(nested.Success);
                    AddBranch(nested.Failure);
                }
            }
        }

        void AddPut(PutRequest put)
        {
            for (int index = prefixes.Innermost(put.Key.Span); index >= 0; index = prefixes.ParentOf(index))
            {
                found ??= [];
                if (found.Contains(index))
                    return;
                found.Add(index);
            }
        }
    }

    /// <summary>Returns the growth, which is never negative.</summary>
    public PrefixAmount Of(InternalRaftRequest request) => request.Put is { } put
        ? usage.GrowthOf(put).Max(default)
        : OfOuterBranch(request.Txn.Success).Max(OfOuterBranch(request.Txn.Failure)).Max(default);

    private PrefixAmount OfOuterBranch(RepeatedField<RequestOp> branch)
    {
        _freedInBranch?.Clear();
        _keysLeft = DeletedKeysMax;
        return OfBranch(branch);
    }

    private PrefixAmount OfBranch(RepeatedField<RequestOp> branch)
    {
        PrefixAmount sum = default;
        foreach (RequestOp operation in branch)
        {
            if (operation.RequestPut is { } put)
                sum = sum.Plus(OfPut(put));
            else if (operation.RequestDeleteRange is { } delete && claimed is not null && _keysLeft > 0)
                sum = sum.Minus(FreedBy(delete));
            else if (operation.RequestTxn is { } nested)
                sum = sum.Plus(OfBranch(nested.Success).Max(OfBranch(nested.Failure)));
        }
        return sum;
    }

    private PrefixAmount OfPut(PutRequest put)
    {
        if (!put.Key.Span.StartsWith(usage.Prefixes[prefix]))
            return default;
        PrefixAmount growth = usage.GrowthOf(put);
        // The key is copied because the request's memory may be reused after it is proposed.
        return growth.Bytes >= 0 || (claimed is not null && TryFree(put.Key.ToByteArray())) ? growth : default;
    }

    private PrefixAmount FreedBy(DeleteRangeRequest delete)
    {
        PrefixAmount freed = default;
        usage.VisitDeleted(delete, _keysLeft, (key, size) =>
        {
            _keysLeft--;
            if (key.Span.StartsWith(usage.Prefixes[prefix]) && TryFree(key))
                freed = freed.Plus(new PrefixAmount(size, 1));
        });
        return freed;
    }

    /// <summary>Returns whether the space of a key may be subtracted, which is allowed only once.</summary>
    private bool TryFree(ReadOnlyMemory<byte> key)
    {
        if (claimed is null || claimed.Contains(key) || !(_freedInBranch ??= new(KeyComparer.Instance)).Add(key))
            return false;
        (Freed ??= new(KeyComparer.Instance)).Add(key);
        return true;
    }
}
