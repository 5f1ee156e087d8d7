using EtcdNet.Client;
using EtcdNet.CommandClient;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using Grpc.Core;

namespace EtcdNet.Cli.Migration;

/// <summary>
/// Keeps two hosts from migrating at once, without writing a key. A host grants a lease whose ID is derived from its
/// member's ID, and then lists the leases on the same member. Of two hosts, the later one in the Raft log sees the
/// other's lease and withdraws. A host that was interrupted takes over its own lease.
/// </summary>
/// <param name="connect">Returns an authenticated connection to any voter.</param>
internal sealed class ClusterLock(Func<CancellationToken, Task<ClientConnection>> connect) : IAsyncDisposable
{
    private const long TtlSeconds = 60;

    // "migrate!" in ASCII. It separates these IDs from those that clients choose.
    private const ulong IdMask = 0x6d69_6772_6174_6521;

    private static readonly TimeSpan s_renewalInterval = TimeSpan.FromSeconds(10);

    private readonly CancellationTokenSource _stop = new();
    private Task? _renewing;

    /// <summary>Takes or confirms a member's lock. Returns false if one of the other members has it.</summary>
    public async Task<bool> TryTakeAsync(ulong memberId, IReadOnlyList<Member> members)
    {
        long own = LeaseOf(memberId);
        using ClientConnection connection = await connect(CancellationToken.None).ConfigureAwait(false);
        try
        {
            var grant = new LeaseGrantRequest { ID = own, TTL = TtlSeconds };
            await connection.CallAsync(EtcdMethods.LeaseGrant, grant, CancellationToken.None).ConfigureAwait(false);
        }
        catch (RpcException error) when (error.Status.Detail == EtcdError.LeaseExist.Message)
        {
            // The lease of an interrupted run may be about to expire.
            if (await RenewAsync(connection, own, CancellationToken.None).ConfigureAwait(false) <= 0)
                return false;
        }
        LeaseLeasesResponse list =
            await connection.CallAsync(EtcdMethods.LeaseLeases, new LeaseLeasesRequest(), CancellationToken.None)
                .ConfigureAwait(false);
        if (list.Leases.Any(lease => lease.ID != own && members.Any(member => LeaseOf(member.ID) == lease.ID)))
        {
            await connection.CallAsync(
                EtcdMethods.LeaseRevoke, new LeaseRevokeRequest { ID = own }, CancellationToken.None)
                .ConfigureAwait(false);
            return false;
        }
        _renewing ??= KeepAsync(own);
        return true;
    }

    /// <summary>Revokes a member's lease if it can.</summary>
    public async Task ReleaseAsync(ulong memberId)
    {
        try
        {
            using ClientConnection connection = await connect(CancellationToken.None).ConfigureAwait(false);
            var revoke = new LeaseRevokeRequest { ID = LeaseOf(memberId) };
            await connection.CallAsync(EtcdMethods.LeaseRevoke, revoke, CancellationToken.None).ConfigureAwait(false);
        }
        catch (RpcException)
        {
            // The lease does not exist, or will expire.
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        if (_renewing is not null)
            await _renewing.ConfigureAwait(false);
        _stop.Dispose();
    }

    private static long LeaseOf(ulong memberId) => (long)((memberId ^ IdMask) & long.MaxValue);

    private static async Task<long> RenewAsync(ClientConnection connection, long id, CancellationToken cancellation)
    {
        using var limit = new CallTimeout(s_renewalInterval, TimeProvider.System, cancellation);
        using AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> call =
            connection.Calls.AsyncDuplexStreamingCall(
                EtcdMethods.LeaseKeepAlive, null, limit.Options(connection.Headers));
        await call.SendAsync(new LeaseKeepAliveRequest { ID = id }, cancellation).ConfigureAwait(false);
        return await call.ResponseStream.MoveNext(cancellation).ConfigureAwait(false)
            ? call.ResponseStream.Current.TTL
            : 0;
    }

    private async Task KeepAsync(long id)
    {
        while (!_stop.IsCancellationRequested)
        {
            try
            {
                await Task.Delay(s_renewalInterval, _stop.Token).ConfigureAwait(false);
                using ClientConnection connection = await connect(_stop.Token).ConfigureAwait(false);
                await RenewAsync(connection, id, _stop.Token).ConfigureAwait(false);
            }
            catch (Exception error) when (error is RpcException or OperationCanceledException)
            {
                // The next renewal can still succeed, and the lock is confirmed before every stop.
            }
        }
    }
}
