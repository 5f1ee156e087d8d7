using System.Runtime;
using EtcdNet.Hosting.Platform;

namespace EtcdNet.Host.Tests.Platform;

public sealed class BackgroundGcKeepAliveTests
{
    private const long Heap = 200 << 20;
    private const long Busy = BackgroundGcKeepAlive.AllocatedBytesMin;

    [Fact]
    public void A_collection_is_asked_for_before_the_runtime_gives_its_thread_up()
    {
        var collections = new BackgroundGcKeepAlive();
        long allocated = 0;
        bool[] due = [.. Enumerable.Range(0, 3).Select(_ => collections.IsDue(7, Heap, allocated += Busy))];
        Assert.Equal([false, false, true], due);
        // A collection has happened, so the interval restarts.
        due = [.. Enumerable.Range(0, 3).Select(_ => collections.IsDue(8, Heap, allocated += Busy))];
        Assert.Equal([false, false, true], due);
    }

    [Fact]
    public void None_is_asked_for_while_the_runtime_makes_them_itself()
    {
        var collections = new BackgroundGcKeepAlive();
        Assert.DoesNotContain(true, Enumerable.Range(0, 10).Select(i => collections.IsDue(i / 2, Heap, i * Busy)));
    }

    [Theory]
    [InlineData(BackgroundGcKeepAlive.HeapBytesMin - 1, Busy)]
    [InlineData(BackgroundGcKeepAlive.HeapBytesMax + 1, Busy)]
    [InlineData(Heap, Busy / 100)]
    public void A_small_a_huge_and_an_idle_heap_are_left_alone(long heapBytes, long allocatedPerStep)
    {
        var collections = new BackgroundGcKeepAlive();
        Assert.DoesNotContain(true, Enumerable.Range(0, 10).Select(i => collections.IsDue(1, heapBytes, i * allocatedPerStep)));
    }

    [Fact]
    public void A_runtime_that_stops_everybody_for_each_collection_is_asked_for_none()
    {
        Assert.Null(BackgroundGcKeepAlive.Keep(GCLatencyMode.Batch));
        using Timer? timer = BackgroundGcKeepAlive.Keep(GCLatencyMode.Interactive);
        Assert.NotNull(timer);
    }
}
