using System.Diagnostics.CodeAnalysis;
using System.Net;
using EtcdNet.Core.Leases;
using EtcdNet.Peer.Wire;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Peer.Transport;

/// <summary>
/// Sends one kind of lease request to one leader in batches. While all connections are busy, the requests of all
/// clients collect in the next batch, so the round-trip time does not limit their rate. Thread-safe.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "A SemaphoreSlim without a wait handle holds nothing.")]
internal sealed class LeaseForwarder(PeerLink link, string path, int numbersPerLease, int connectionsMax)
{
    /// <summary>The most batches of renewals in flight.</summary>
    public const int RenewalConnectionsMax = 16;

    // No lease depends on these requests, so they get fewer connections, which makes their batches larger.
    private const int TimeToLiveConnectionsMax = 4;

    private readonly SemaphoreSlim _slots = new(connectionsMax);
    private readonly Lock _gate = new();
    private (List<long> Ids, Task<long[]?> Ttls)? _next;

    // When the connection began on which the leader lacked the route. It may be upgraded at its next restart.
    private long? _unsupportedSince = long.MinValue;

    public static LeaseForwarder ForRenewals(PeerLink link) =>
        new(link, LeaseCodec.RenewalPath, numbersPerLease: 1, RenewalConnectionsMax);

    public static LeaseForwarder ForTimesToLive(PeerLink link) =>
        new(link, LeaseCodec.TimeToLivePath, numbersPerLease: 2, TimeToLiveConnectionsMax);

    /// <summary>Returns the leader's numbers for these leases, or null if it lacks the route.</summary>
    /// <exception cref="EtcdException">The member is unreachable or no longer the leader.</exception>
    public async Task<long[]?> AskAsync(long[] ids, CancellationToken cancellation)
    {
        (Task<long[]?> batch, int offset) = Add(ids);
        long[]? numbers = await batch.WaitAsync(cancellation).ConfigureAwait(false);
        return numbers?[(offset * numbersPerLease)..((offset + ids.Length) * numbersPerLease)];
    }

    private (Task<long[]?> Batch, int Offset) Add(long[] ids)
    {
        lock (_gate)
        {
            if (_unsupportedSince == link.ActiveSince)
                return (Task.FromResult<long[]?>(null), 0);
            if (_next is not { } next || next.Ids.Count + ids.Length > RenewalBatch.SizeMax)
            {
                List<long> batch = [];
                _next = next = (batch, Task.Run(() => SendAsync(batch)));
            }
            next.Ids.AddRange(ids);
            return (next.Ttls, next.Ids.Count - ids.Length);
        }
    }

    // Several clients share a batch, so none of them can cancel it.
    private async Task<long[]?> SendAsync(List<long> ids)
    {
        using var timeout = new CancellationTokenSource(link.Options.ForwardTimeout, link.Options.Time);
        await _slots.WaitAsync().ConfigureAwait(false);
        try
        {
            lock (_gate)
                _next = _next?.Ids == ids ? null : _next;
            return await PostAsync(ids, timeout.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is HttpRequestException or IOException or ObjectDisposedException)
        {
            throw EtcdError.TimeoutDueToConnectionLost.ToException();
        }
        catch (OperationCanceledException)
        {
            throw EtcdError.Timeout.ToException();
        }
        finally
        {
            _slots.Release();
        }
    }

    private async Task<long[]?> PostAsync(List<long> ids, CancellationToken cancellation)
    {
        long? since = link.ActiveSince;
        using HttpRequestMessage request = link.Request(HttpMethod.Post, link.Urls.Current, path);
        request.Content = new ByteArrayContent(LeaseCodec.Write(ids));
        using HttpResponseMessage response = await link.Http.SendAsync(request, cancellation).ConfigureAwait(false);
        byte[] body = await response.Content.ReadAsByteArrayAsync(cancellation).ConfigureAwait(false);
        if (response.StatusCode == HttpStatusCode.OK && body.Length == ids.Count * numbersPerLease * sizeof(long))
            return LeaseCodec.Read(body);
        // A proxy that admits only etcd's routes responds with 403.
        if (response.StatusCode is not (HttpStatusCode.NotFound or HttpStatusCode.Forbidden))
            throw PeerClient.Failure(response.StatusCode);
        lock (_gate)
            _unsupportedSince = since;
        return null;
    }
}
