using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;

namespace EtcdNet.Testing.Load;

/// <summary>Keeps leases of 10 s alive on one stream, each a third of its TTL after the last response.</summary>
public static class ManyLeases
{
    private const int Ttl = 10;

    /// <summary>Grants the leases, renews them through a member for two TTLs, and counts the expired ones.</summary>
    public static async Task<int> CountLostAsync(Uri member, int count)
    {
        using var client = new EtcdClient(member);
        using GrpcStream<LeaseKeepAliveRequest, LeaseKeepAliveResponse> stream = client.KeepAlive();
        using var stop = new CancellationTokenSource();
        CancellationToken stopped = stop.Token;
        _ = RenewAsync();
        await Parallel.ForAsync(1, count + 1, new ParallelOptions { MaxDegreeOfParallelism = 500 }, async (id, _) =>
            stream.Send(new() { ID = (await client.LeaseGrantAsync(new() { ID = id, TTL = Ttl })).Answer.ID }));
        await SimulatedDelay.PassAsync(TimeSpan.FromSeconds(2 * Ttl));
        int alive = (await client.LeasesAsync()).Answer.Leases.Count(lease => lease.ID <= count);
        await stop.CancelAsync();
        return count - alive;

        // If the stream fails, its leases expire and are counted.
        async Task RenewAsync()
        {
            while (await stream.ReadAsync() is { } response)
            {
                if (response.TTL > 0)
                    _ = RenewLaterAsync(response.ID);
            }
        }

        async Task RenewLaterAsync(long id)
        {
            await SimulatedDelay.PassAsync(TimeSpan.FromSeconds(Ttl / 3.0), stopped);
            stream.Send(new() { ID = id });
        }
    }
}
