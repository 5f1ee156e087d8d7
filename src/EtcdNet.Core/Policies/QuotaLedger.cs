using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Usage;

namespace EtcdNet.Core.Policies;

/// <summary>Reserves the space of writes from their admission until they are applied. Thread-safe.</summary>
/// <param name="rejected">Receives the limit and the prefix of each rejection.</param>
internal sealed class QuotaLedger(Action<string, string> rejected)
{
    private readonly Lock _gate = new();

    // Keyed by prefix instead of index, so that reservations survive a reload.
    private readonly Dictionary<string, Share> _reserved = new(StringComparer.Ordinal);
    private readonly HashSet<ReadOnlyMemory<byte>> _claimed = new(KeyComparer.Instance);

    /// <summary>Reserves a write's growth in all affected prefixes. <see cref="Release"/> must follow.</summary>
    /// <param name="request">A Put or Txn.</param>
    /// <param name="affected">The indexes of the prefixes that it puts keys under.</param>
    /// <param name="quotas">The quotas, in the order of the tracked prefixes.</param>
    /// <param name="usage">The counted usage.</param>
    /// <exception cref="EtcdException">The write would exceed a quota.</exception>
    public Share[] Reserve(InternalRaftRequest request, List<int> affected, PrefixQuota[] quotas, PrefixUsage usage)
    {
        var shares = new Share[affected.Count];
        for (int i = 0; i < shares.Length; i++)
        {
            PrefixAmount growth = new WriteGrowth(usage, affected[i], claimed: null).Of(request);
            shares[i] = new Share(quotas[affected[i]].Prefix) { Amount = growth };
        }
        EtcdError? error = null;
        lock (_gate)
        {
            for (int i = 0; i < shares.Length && error is null; i++)
                error = Check(request, shares[i], quotas[affected[i]], usage, affected[i]);
            if (error is null)
            {
                Add(shares);
                return shares;
            }
        }
        throw error.ToException();
    }

    public void Release(Share[] shares)
    {
        lock (_gate)
        {
            foreach (Share share in shares)
            {
                if (share.Freed is not null)
                    _claimed.ExceptWith(share.Freed);
                if (share.Amount == default)
                    continue;
                Share total = _reserved[share.Prefix];
                total.Amount = total.Amount.Minus(share.Amount);
                if (total.Amount == default)
                    _reserved.Remove(share.Prefix);
            }
        }
    }

    private static string? FindExcess(PrefixQuota quota, PrefixAmount used, PrefixAmount growth)
    {
        if (growth.Keys > 0 && used.Keys + growth.Keys > quota.Keys)
            return LimitErrors.QuotaKeys;
        return growth.Bytes > 0 && used.Bytes + growth.Bytes > quota.Bytes ? LimitErrors.QuotaBytes : null;
    }

    private EtcdError? Check(InternalRaftRequest request, Share share, PrefixQuota quota, PrefixUsage usage, int index)
    {
        PrefixAmount used = usage.AmountOf(index);
        if (_reserved.TryGetValue(quota.Prefix, out Share? inFlight))
            used = used.Plus(inFlight.Amount);
        if (request.Txn is not null && FindExcess(quota, used, share.Amount) is not null)
        {
            // The transaction may fit if the space that it frees is subtracted, which is more expensive to compute.
            var net = new WriteGrowth(usage, index, _claimed);
            share.Amount = net.Of(request);
            share.Freed = net.Freed;
        }
        if (FindExcess(quota, used, share.Amount) is not { } limit)
            return null;
        rejected(limit, quota.Prefix);
        long value = limit == LimitErrors.QuotaKeys ? quota.Keys : quota.Bytes;
        return LimitErrors.Exceeded(limit, value, $"prefix \"{quota.Prefix}\"");
    }

    private void Add(Share[] shares)
    {
        foreach (Share share in shares)
        {
            if (share.Freed is not null)
                _claimed.UnionWith(share.Freed);
            if (share.Amount == default)
                continue;
            if (!_reserved.TryGetValue(share.Prefix, out Share? total))
                _reserved[share.Prefix] = total = new Share(share.Prefix);
            total.Amount = total.Amount.Plus(share.Amount);
        }
    }

    /// <summary>Reserved space in one prefix.</summary>
    internal sealed class Share(string prefix)
    {
        public string Prefix => prefix;

        public PrefixAmount Amount { get; set; }

        /// <summary>The keys whose space was subtracted from the amount.</summary>
        public HashSet<ReadOnlyMemory<byte>>? Freed { get; set; }
    }
}
