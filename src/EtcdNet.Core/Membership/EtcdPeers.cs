using System.Collections.Concurrent;
using EtcdNet.Core.Consensus.Peers;

namespace EtcdNet.Core.Membership;

/// <summary>Tells the members that run etcd from those that run EtcdNet. Thread-safe.</summary>
internal sealed class EtcdPeers(Func<IPeerClient?> client)
{
    // A member can change its program only with a restart, so a response is valid as long as the connection.
    private readonly ConcurrentDictionary<ulong, (long Connected, bool IsEtcd)> _known = [];

    /// <summary>Returns whether a member runs etcd, or null if it does not respond.</summary>
    public async ValueTask<bool?> IsEtcdAsync(ulong member, CancellationToken cancellation)
    {
        if (client() is not { } link || link.ActiveSince(member) is not { } connected)
            return null;
        if (_known.TryGetValue(member, out var known) && known.Connected == connected)
            return known.IsEtcd;
        bool? isEtcd = await link.AskIsEtcdAsync(member, cancellation).ConfigureAwait(false);
        if (isEtcd is not null)
            _known[member] = (connected, isEtcd.Value);
        return isEtcd;
    }

    /// <summary>Returns whether a member ran etcd when it last responded, or null if it never has.</summary>
    public bool? WasEtcd(ulong member) => _known.TryGetValue(member, out var known) ? known.IsEtcd : null;
}
