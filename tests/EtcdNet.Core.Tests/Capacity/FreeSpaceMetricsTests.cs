using System.Text;
using EtcdNet.Core.Metrics;
using EtcdNet.Storage.Disk;
using EtcdNet.Testing;
using Prometheus;

namespace EtcdNet.Core.Tests.Capacity;

/// <summary>Tests the metrics of free disk space.</summary>
public sealed class FreeSpaceMetricsTests
{
    private readonly SimDisk _disk = new() { Free = 500, FilesLeft = 70 };
    private readonly ManualTimeProvider _time = new();
    private readonly CollectorRegistry _registry = new();

    public FreeSpaceMetricsTests() =>
        FreeSpaceMetrics.Bind(_registry, new DiskSpaceGuard(_disk, [new("/data", 100), new("/wal", 30)], _time), _time);

    [Fact]
    public async Task Each_volume_has_its_current_free_space_and_its_reserve()
    {
        _disk.FreeIn = static directory => directory == "/data" ? 400 : 20;
        Assert.Equal(
            [
                "free_bytes{dir=\"data\"} 400", "free_bytes{dir=\"wal\"} 20",
                "free_inodes{dir=\"data\"} 70", "free_inodes{dir=\"wal\"} 70",
                "reserve_bytes{dir=\"data\"} 100", "reserve_bytes{dir=\"wal\"} 30",
                "reserve_inodes{dir=\"data\"} 32", "reserve_inodes{dir=\"wal\"} 32",
            ],
            await ScrapeAsync());
    }

    [Fact]
    public async Task The_free_space_of_a_failing_volume_is_omitted_until_it_answers_again()
    {
        _disk.FreeIn = static directory => directory == "/wal" ? throw new IOException("gone") : 400;
        Assert.Equal(["free_bytes{dir=\"data\"} 400"], FreeBytes(await ScrapeAsync()));
        _disk.FreeIn = null;
        Assert.Equal(["free_bytes{dir=\"data\"} 500", "free_bytes{dir=\"wal\"} 500"], FreeBytes(await ScrapeAsync()));
    }

    [Fact]
    public async Task A_hanging_file_system_does_not_block_scrapes()
    {
        var thawed = new TaskCompletionSource<long>();
        _disk.FreeIn = _ => thawed.Task.Result;
        Task<string[]> first = ScrapeAsync();
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal(2, FreeBytes(await first).Count());
        Assert.Equal(2, FreeBytes(await ScrapeAsync()).Count());
        _time.Advance(TimeSpan.FromSeconds(4));
        Assert.Empty(FreeBytes(await ScrapeAsync()));
        thawed.SetResult(0);
    }

    private static IEnumerable<string> FreeBytes(string[] samples) =>
        samples.Where(static sample => sample.StartsWith("free_bytes", StringComparison.Ordinal));

    private async Task<string[]> ScrapeAsync()
    {
        const string Prefix = "etcdnet_disk_";
        using var text = new MemoryStream();
        await _registry.CollectAndExportAsTextAsync(text).WaitAsync(TimeSpan.FromSeconds(60));
        return
        [
            .. Encoding.UTF8.GetString(text.ToArray()).Split('\n')
                .Where(static line => line.StartsWith(Prefix, StringComparison.Ordinal))
                .Select(static line => line[Prefix.Length..]).Order(StringComparer.Ordinal),
        ];
    }
}
