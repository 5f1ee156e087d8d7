using EtcdNet.Storage.Disk;
using Prometheus;

namespace EtcdNet.Core.Metrics;

/// <summary>
/// The free space and the reserve of one volume. A separate thread queries the file system, so that one that hangs
/// cannot block a scrape. The free space is omitted while it is unknown.
/// </summary>
internal sealed class FreeSpaceMetrics
{
    private static readonly TimeSpan s_waitMax = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan s_staleAfter = TimeSpan.FromSeconds(5);

    private readonly DiskSpaceGuard _space;
    private readonly int _index;
    private readonly TimeProvider _time;
    private readonly Gauge.Child _freeBytes;
    private readonly Gauge.Child _freeInodes;
    private readonly Gauge.Child _reserveBytes;
    private readonly Lock _gate = new();
    private Task _query = Task.CompletedTask;
    private long _queriedAt;

    private FreeSpaceMetrics(IMetricFactory factory, DiskSpaceGuard space, int index, TimeProvider time)
    {
        (_space, _index, _time) = (space, index, time);
        _freeBytes = Series("etcdnet_disk_free_bytes", "Free space on the volume of the data or WAL directory.");
        _freeInodes = Series("etcdnet_disk_free_inodes", "Free inodes on the volume of the data or WAL directory.");
        _reserveBytes = Series("etcdnet_disk_reserve_bytes", "Free space below which the NOSPACE alarm is raised.");
        Series("etcdnet_disk_reserve_inodes", "Free inodes below which the NOSPACE alarm is raised.")
            .Set(DiskSpaceGuard.ReserveFiles);
        Query();

        Gauge.Child Series(string name, string help) =>
            factory.CreateGauge(name, help, ["dir"]).WithLabels(index == 0 ? "data" : "wal");
    }

    /// <summary>Registers the metrics of the data directory, and of the WAL directory if it is separate.</summary>
    public static void Bind(CollectorRegistry registry, DiskSpaceGuard space, TimeProvider time)
    {
        for (int i = 0; i < space.CurrentReserves().Count; i++)
            registry.AddBeforeCollectCallback(new FreeSpaceMetrics(registry.Factory(), space, i, time).UpdateAsync);
    }

    private async Task UpdateAsync(CancellationToken cancellation)
    {
        _reserveBytes.Set(_space.CurrentReserves()[_index].Bytes);
        Task query;
        lock (_gate)
        {
            if (!_query.IsCompleted)
            {
                if (_time.GetElapsedTime(_queriedAt) >= s_staleAfter)
                    Hide();
                return;
            }
            _queriedAt = _time.GetTimestamp();
            query = _query = Task.Factory.StartNew(
                Query, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        }
        await query.WaitAsync(s_waitMax, _time, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private void Query()
    {
        try
        {
            DiskReserve reserve = _space.CurrentReserves()[_index];
            _freeBytes.Set(_space.FreeBytes(reserve));
            _freeInodes.Set(_space.FreeFiles(reserve));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            Hide();
        }
    }

    private void Hide()
    {
        _freeBytes.Unpublish();
        _freeInodes.Unpublish();
    }
}
