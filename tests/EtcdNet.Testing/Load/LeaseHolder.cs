using System.Diagnostics;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Histories;
using Google.Protobuf;

namespace EtcdNet.Testing.Load;

/// <summary>
/// Repeatedly grants a lease, attaches a key, renews the lease for a while and then waits for the key to disappear. A
/// lease must last for its TTL from when the last acknowledged renewal was sent, and must expire once renewals stop.
/// </summary>
public sealed class LeaseHolder(int number, int seed, Endpoints endpoints) : IAsyncDisposable
{
    /// <summary>The time limit for expiry. It is generous, because each leader change resets the TTL.</summary>
    private static readonly TimeSpan _forEver = TimeSpan.FromSeconds(120);
    private static readonly TimeSpan _callLimit = TimeSpan.FromSeconds(3);
    private readonly Random _random = new(seed);
    private readonly CancellationTokenSource _stop = new();
    private readonly TimeSpan _timeToLive = TimeSpan.FromSeconds(2 + number);
    private readonly string _prefix = $"l/{number}/";
    private readonly PeriodicTimer _timer = new(TimeSpan.FromMilliseconds(200));
    private ByteString _key = ByteString.Empty;
    private int _taken;
    private Task _running = Task.CompletedTask;
    private int _turn = seed;

    /// <summary>The number of leases that were renewed and then expired correctly.</summary>
    public int Ended { get; private set; }

    /// <summary>The number of acknowledged renewals.</summary>
    public int Renewals { get; private set; }

    public void Start() => _running = RunAsync();

    /// <summary>Rethrows the background task's failure, if any.</summary>
    public Task CheckAsync() => _running.IsCompleted ? _running : Task.CompletedTask;

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        try
        {
            await _running;
        }
        catch (HistoryException)
        {
            // CheckAsync reports this error.
        }

        _timer.Dispose();
        _stop.Dispose();
    }

    private async Task RunAsync()
    {
        try
        {
            while (!_stop.IsCancellationRequested)
            {
                if (await TakeAsync() is not { } lease)
                    continue;
                long renewed = await KeepAsync(lease.Id, lease.AskedAt);
                if (renewed != 0)
                    await AwaitEndAsync(lease.Id, renewed);
            }
        }
        catch (OperationCanceledException) when (_stop.IsCancellationRequested)
        {
            // The test has finished.
        }
    }

    private async Task<(long Id, long AskedAt)?> TakeAsync()
    {
        // Use a new key, because a delayed put could still attach an old key to an old lease.
        _key = ByteString.CopyFromUtf8($"{_prefix}{++_taken}");
        long asked = Stopwatch.GetTimestamp();
        var granted = await CallAsync<LeaseGrantResponse>("/etcdserverpb.Lease/LeaseGrant", new LeaseGrantRequest { TTL = (long)_timeToLive.TotalSeconds });
        if (granted is null)
            return null;
        var put = await CallAsync<PutResponse>("/etcdserverpb.KV/Put", new PutRequest { Key = _key, Lease = granted.ID });
        return put is null ? null : (granted.ID, asked);
    }

    /// <summary>
    /// Renews the lease for a while. Returns the send time of the last acknowledged renewal, or 0 if the lease expired
    /// in the meantime.
    /// </summary>
    private async Task<long> KeepAsync(long lease, long asked)
    {
        long renewed = asked;
        for (int left = _random.Next(3, 40); left > 0; left--)
        {
            await _timer.WaitForNextTickAsync(_stop.Token);
            long now = Stopwatch.GetTimestamp();
            long? timeToLive = await RenewAsync(lease);
            if (timeToLive > 0)
            {
                (renewed, Renewals) = (now, Renewals + 1);
            }
            else if (timeToLive <= 0)
            {
                CheckNotEarly(lease, renewed);
                return 0;
            }
        }

        return renewed;
    }

    private async Task AwaitEndAsync(long lease, long renewed)
    {
        while (true)
        {
            await _timer.WaitForNextTickAsync(_stop.Token);
            var found = await CallAsync<RangeResponse>("/etcdserverpb.KV/Range", new RangeRequest { Key = _key });
            if (found is { Kvs.Count: 0 })
            {
                CheckNotEarly(lease, renewed);
                Ended++;
                return;
            }

            if (Stopwatch.GetElapsedTime(renewed) > _forEver)
                throw new HistoryException($"lease {lease:x} with {_timeToLive.TotalSeconds} s still lives {Stopwatch.GetElapsedTime(renewed).TotalSeconds:0} s after its last renewal");
        }
    }

    private void CheckNotEarly(long lease, long renewed)
    {
        TimeSpan lived = Stopwatch.GetElapsedTime(renewed);
        if (lived < _timeToLive)
            throw new HistoryException($"lease {lease:x} of {_timeToLive.TotalSeconds} s ended at most {lived.TotalSeconds:0.000} s after an acknowledged renewal was asked for");
    }

    private async Task<long?> RenewAsync(long lease)
    {
        using EtcdClient client = endpoints.Connect(_turn);
        using var stream = client.KeepAlive();
        try
        {
            stream.Send(new LeaseKeepAliveRequest { ID = lease });
            return (await stream.NextAsync(_callLimit)).TTL;
        }
        catch (Exception error) when (CallFailure.IsBroken(error) || error is GrpcCallException)
        {
            _turn++;
            return null;
        }
    }

    /// <summary>Sends a call. On failure, returns null and switches to another member.</summary>
    private async Task<T?> CallAsync<T>(string path, IMessage request)
        where T : class, IMessage<T>, new()
    {
        using EtcdClient client = endpoints.Connect(_turn);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token);
        limit.CancelAfter(_callLimit);
        try
        {
            var reply = await client.Grpc.CallAsync<T>(path, request, limit.Token);
            if (reply.Status == GrpcStatus.OK)
                return reply.Answer;
        }
        catch (Exception error) when (CallFailure.IsBroken(error))
        {
            await _timer.WaitForNextTickAsync(_stop.Token);
        }

        _turn++;
        return null;
    }
}
