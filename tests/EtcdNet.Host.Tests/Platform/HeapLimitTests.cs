using EtcdNet.Platform;
using EtcdNet.Testing;
using EtcdNet.Testing.Processes;
using Serilog;
using Serilog.Core;
using Serilog.Events;

namespace EtcdNet.Host.Tests.Platform;

/// <summary>Tests that the heap limit follows the settings and the container.</summary>
public sealed class HeapLimitTests : ILogEventSink
{
    private const long MiB = 1 << 20;

    private readonly ManualTimeProvider _time = new();
    private readonly FakeHeap _heap = new();
    private readonly List<string> _warnings = [];
    private long? _container = 400 * MiB;
    private long _soft = long.MaxValue;

    [Theory]
    [InlineData("DOTNET_GCHeapHardLimit", "0xC000000", 192, 192, 0)]
    [InlineData("COMPlus_GCHeapHardLimit", "C000000", 192, 192, 0)]
    [InlineData("DOTNET_GCHeapHardLimit", "192MiB", 300, 600, 1)]
    [InlineData("DOTNET_GCHeapHardLimit", "20000000", 512, 512, 1)]
    [InlineData("DOTNET_GCHeapHardLimit", "0", 300, 600, 0)]
    [InlineData("DOTNET_GCHeapHardLimitPercent", "0x32", 200, 400, 0)]
    [InlineData("DOTNET_GCHeapHardLimitPercent", "80", 300, 600, 1)]
    [InlineData("DOTNET_GCTotalPhysicalMemory", "19000000", 300, 300, 0)]
    public void A_setting_is_applied_or_reported(string name, string value, long first, long resized, int warnings)
    {
        using HeapLimitMonitor monitor = Start(new() { [name] = value });
        Assert.Equal((first * MiB, first * MiB), (monitor.Bytes, _heap.Limit));
        Resize(800);
        Assert.Equal(resized * MiB, monitor.Bytes);
        Assert.Equal(warnings, _warnings.Count(text => text.Contains(name, StringComparison.Ordinal)));
    }

    [Fact]
    public void A_soft_limit_sizes_the_buffers_but_does_not_limit_the_heap()
    {
        _soft = 200 * MiB;
        using HeapLimitMonitor monitor = Start([]);
        Assert.Equal((300 * MiB, 300 * MiB), (monitor.Bytes, _heap.Limit));
        Assert.Equal((150 * MiB, 150 * MiB), (monitor.SoftBytes, _heap.Pools));

        _soft = long.MaxValue;
        Resize(400);
        Assert.Equal((300 * MiB, 300 * MiB), (monitor.SoftBytes, _heap.Pools));
    }

    [Fact]
    public void A_lower_limit_applies_to_the_heap_once_it_fits_and_a_higher_one_as_far_as_possible()
    {
        using HeapLimitMonitor monitor = Start([]);
        _heap.Used = 200 * MiB;
        Resize(200);
        Assert.Equal((150 * MiB, 300 * MiB), (monitor.Bytes, _heap.Limit));

        _heap.Used = 0;
        for (int i = 0; i < HeapLimitMonitor.IntervalsPerRetry; i++)
            Resize(null);
        Assert.Equal(150 * MiB, _heap.Limit);

        Resize(4000);
        Assert.Equal(_heap.LimitMax, monitor.Bytes);
        Assert.Equal(2, _warnings.Count);
    }

    [Theory]
    [InlineData("0::/a/b", "/", "cgroup2 cgroup2 rw", "a/b/memory.high", "100")]
    [InlineData("0::/a/b", "/", "cgroup2 cgroup2 rw", "a/memory.max", "100")]
    [InlineData("0::/", "/", "cgroup2 cgroup2 rw", "memory.high", "100")]
    [InlineData("4:memory:/docker/x", "/docker/x", "cgroup cgroup rw,memory", "memory.limit_in_bytes", "100")]
    [InlineData("4:memory:/a", "/", "cgroup cgroup rw,memory", "a/memory.stat", "rss 1\nhierarchical_memory_limit 100")]
    public void The_lowest_limit_of_a_group_is_found(string group, string root, string type, string file, string text)
    {
        using var mount = new TempDirectory();
        Directory.CreateDirectory(mount.At("a/b"));
        File.WriteAllText(mount.At("a/b/memory.max"), "max\n");
        File.WriteAllText(mount.At("memory.max"), "500\n");
        File.WriteAllText(mount.At(file), text);
        var cgroup = new MemoryCgroup([group], [$"40 36 0:36 {root} {mount.Path} rw shared:1 - {type}"]);
        bool isSoft = file.EndsWith(".high", StringComparison.Ordinal);
        Assert.Equal(isSoft ? 500 : 100, cgroup.ReadLimit());
        Assert.Equal(isSoft ? 100 : long.MaxValue, cgroup.ReadSoftLimit());

        File.Delete(mount.At(file));
        Assert.Null(isSoft ? cgroup.ReadSoftLimit() : cgroup.ReadLimit());
    }

    void ILogEventSink.Emit(LogEvent logEvent) => _warnings.Add(logEvent.RenderMessage());

    private HeapLimitMonitor Start(Dictionary<string, string> environment) => new(
        environment, _heap, () => _container, () => _soft, 8000 * MiB, _time,
        new LoggerConfiguration().MinimumLevel.Warning().WriteTo.Sink(this).CreateLogger());

    private void Resize(long? mebibytes)
    {
        _container = mebibytes * MiB;
        _time.Advance(HeapLimitMonitor.Interval);
    }

    private sealed class FakeHeap : RuntimeHeap
    {
        private long _limit = 300 * MiB;

        public long Used { get; set; }

        public long Pools { get; private set; }

        public override long Limit => _limit;

        public override long LimitMax => 750 * MiB;

        public override void SizePools(long bytes) => Pools = bytes;

        public override bool TrySetLimit(long bytes) => (_limit = bytes < Used ? _limit : bytes) == bytes;
    }
}
