using EtcdNet.Core.Metrics;
using EtcdNet.Platform;
using Prometheus;

namespace EtcdNet.Observability;

/// <summary>
/// The metrics of the process and the .NET runtime. etcd's go_* metrics do not apply; the runtime's metrics have the
/// prefix etcdnet_.
/// </summary>
public static class ProcessMetrics
{
    /// <summary>Registers the metrics. They are read on each scrape and cost nothing between scrapes.</summary>
    public static void Define(CollectorRegistry registry)
    {
        IMetricFactory factory = registry.Factory();
        Gauge osLimit = factory.CreateGauge("os_fd_limit", "The file descriptor limit.");
        Gauge osUsed = factory.CreateGauge("os_fd_used", "The number of used file descriptors.");
        registry.CounterFrom("process_cpu_seconds_total", "Total user and system CPU time spent in seconds.", ProcFile.CpuSeconds);
        Gauge limit = factory.CreateGauge("process_max_fds", "Maximum number of open file descriptors.");
        Counter received = factory.CreateCounter(
            "process_network_receive_bytes_total", "Number of bytes received by the process over the network.");
        Counter sent = factory.CreateCounter(
            "process_network_transmit_bytes_total", "Number of bytes sent by the process over the network.");
        Gauge used = factory.CreateGauge("process_open_fds", "Number of open file descriptors.");
        // Each of these files is read once. Listing the descriptors takes long with many connections.
        registry.AddBeforeCollectCallback(() =>
        {
            double descriptorsMax = ProcFile.FileDescriptorLimit(), descriptors = ProcFile.OpenFileDescriptors();
            osLimit.Set(descriptorsMax);
            limit.Set(descriptorsMax);
            osUsed.Set(descriptors);
            used.Set(descriptors);
            (double receivedBytes, double sentBytes) = ProcFile.NetworkBytes();
            received.IncTo(receivedBytes);
            sent.IncTo(sentBytes);
        });
        registry.GaugeFrom("process_resident_memory_bytes", "Resident memory size in bytes.", ProcFile.ResidentBytes);
        var started = ProcFile.StartTimeSeconds();
        registry.GaugeFrom("process_start_time_seconds", "Start time of the process since unix epoch in seconds.", () => started);
        registry.GaugeFrom("process_virtual_memory_bytes", "Virtual memory size in bytes.", ProcFile.VirtualBytes);
        registry.GaugeFrom("process_virtual_memory_max_bytes", "Maximum amount of virtual memory available in bytes.", ProcFile.AddressSpaceLimit);
        DefineRuntime(registry);
    }

    private static void DefineRuntime(CollectorRegistry registry)
    {
        registry.GaugeFrom("etcdnet_gc_heap_bytes", "Bytes of live and not yet collected objects.", () => GC.GetTotalMemory(forceFullCollection: false));
        registry.GaugeFrom("etcdnet_gc_committed_bytes", "Memory that the garbage collector has taken from the system.", () => GC.GetGCMemoryInfo().TotalCommittedBytes);
        registry.CounterFrom("etcdnet_gc_allocated_bytes_total", "Bytes allocated on the managed heap.", () => GC.GetTotalAllocatedBytes());
        registry.CounterFrom("etcdnet_gc_pause_seconds_total", "Time that the garbage collector stopped all threads.", () => GC.GetTotalPauseDuration().TotalSeconds);
        var collections = registry.Factory().CreateGauge("etcdnet_gc_collections", "Garbage collections since the start, by generation.", ["generation"]);
        for (var generation = 0; generation <= GC.MaxGeneration; generation++)
        {
            var (which, series) = (generation, collections.WithLabels(generation.ToString()));
            registry.AddBeforeCollectCallback(() => series.Set(GC.CollectionCount(which)));
        }
        registry.GaugeFrom("etcdnet_threadpool_threads", "Threads of the thread pool.", () => ThreadPool.ThreadCount);
        registry.GaugeFrom("etcdnet_threadpool_queue_length", "Work items that wait for a thread.", () => ThreadPool.PendingWorkItemCount);
        registry.CounterFrom("etcdnet_lock_contentions_total", "Times that a thread had to wait for a lock.", () => Monitor.LockContentionCount);
    }
}
