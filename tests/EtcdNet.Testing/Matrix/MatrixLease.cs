using System.Diagnostics;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Testing.Matrix;

/// <summary>A lease that is kept alive throughout a row.</summary>
public sealed class MatrixLease(string name, long id, CallLog log)
{
    /// <summary>The TTL.</summary>
    public const int Seconds = 10;

    private static readonly TimeSpan s_timeToLive = TimeSpan.FromSeconds(Seconds);
    private static readonly TimeSpan s_tick = TimeSpan.FromMilliseconds(500);
    private long _lastRenewal;

    public string Name => name;

    /// <summary>When the last renewal was acknowledged, or 0.</summary>
    public long LastRenewal => Interlocked.Read(ref _lastRenewal);

    /// <summary>Whether the lease has expired, or etcdctl has given it up.</summary>
    public bool HasEnded { get; private set; }

    /// <summary>Whether a whole TTL passed between two renewals, after which the Go client gives up.</summary>
    public bool WasOverdue { get; private set; }

    /// <summary>
    /// Renews like the Go client until canceled: a third of the TTL after each response, again every 500 ms while
    /// there is no response, and on a new stream 500 ms after an error.
    /// </summary>
    public async Task KeepAsync(GoClient client, CancellationToken stop)
    {
        while (!HasEnded)
        {
            var (stream, host) = client.Open<LeaseKeepAliveRequest, LeaseKeepAliveResponse>("Lease/LeaseKeepAlive");
            try
            {
                await RenewAsync(stream, stop);
            }
            catch (Exception error) when (
                error is GrpcCallException || (CallFailure.IsBroken(error) && error is not OperationCanceledException))
            {
                log.Rejected($"{name}: the stream at {host} ended with {error.Message}");
            }
            finally
            {
                stream.Dispose();
            }

            await SimulatedDelay.PassAsync(s_tick, stop);
        }
    }

    /// <summary>Renews with etcdctl until canceled.</summary>
    public async Task KeepAsync(Func<string[], Command> etcdctl, CancellationToken stop)
    {
        await using Command keeper = etcdctl(["lease", "keep-alive", $"{id:x}"]);
        try
        {
            while (true)
            {
                if ((await keeper.ReadLineAsync(Timeout.InfiniteTimeSpan).WaitAsync(stop)).Contains("keepalived"))
                    Renewed();
            }
        }
        catch (InvalidOperationException ended)
        {
            End(ended.Message);
        }
    }

    private async Task RenewAsync(
        GrpcStream<LeaseKeepAliveRequest, LeaseKeepAliveResponse> stream, CancellationToken stop)
    {
        Task<LeaseKeepAliveResponse> next = stream.NextAsync(Timeout.InfiniteTimeSpan);
        while (!HasEnded)
        {
            if (LastRenewal == 0 || Stopwatch.GetElapsedTime(LastRenewal) > s_timeToLive / 3)
                stream.Send(new LeaseKeepAliveRequest { ID = id });
            Task tick = SimulatedDelay.PassAsync(s_tick, stop);
            while (!HasEnded && await Task.WhenAny(next, tick) == next)
            {
                if ((await next).TTL > 0)
                    Renewed();
                else
                    End("the lease has expired");
                next = stream.NextAsync(Timeout.InfiniteTimeSpan);
            }

            await tick;
        }
    }

    private void Renewed()
    {
        TimeSpan gap = LastRenewal == 0 ? TimeSpan.Zero : Stopwatch.GetElapsedTime(LastRenewal);
        WasOverdue |= gap > s_timeToLive;
        if (gap > s_timeToLive / 2)
            log.Note($"{name}: renewed after {gap.TotalSeconds:0.00} s");
        Interlocked.Exchange(ref _lastRenewal, Stopwatch.GetTimestamp());
    }

    private void End(string reason)
    {
        log.Note($"{name}: LOST: {reason}");
        HasEnded = true;
    }
}
