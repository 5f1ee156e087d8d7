using EtcdNet.Memory;
using Prometheus;

namespace EtcdNet.Core.Metrics;

/// <summary>The memory budget for work in flight.</summary>
internal static class BudgetMetrics
{
    public static void Bind(CollectorRegistry registry, MemoryBudget budget)
    {
        registry.GaugeFrom(
            "etcdnet_memory_budget_bytes", "Memory for connections and work in flight.", () => budget.Bytes);
        registry.GaugeFrom(
            "etcdnet_memory_budget_session_limit_bytes", "Memory that connections, open calls and watchers may use.",
            () => budget.SessionBytes);
        Gauge used = registry.Factory().CreateGauge(
            "etcdnet_memory_budget_used_bytes", "The used part of the memory budget.", ["use"]);
        registry.AddBeforeCollectCallback(() =>
        {
            used.WithLabels("sessions").Set(budget.UsedBySessions);
            used.WithLabels("reserved").Set(budget.Reserved);
            used.WithLabels("buffers").Set(budget.Buffered);
        });
        registry.CounterFrom(
            "etcdnet_memory_budget_waits_total", "The number of times that work waited for the memory budget.",
            () => budget.CountOf(Shortage.Waited));
        registry.CounterFrom(
            "etcdnet_memory_budget_rejections_total", "The number of requests that the memory budget rejected.",
            () => budget.CountOf(Shortage.Rejected));
        registry.CounterFrom(
            "etcdnet_memory_budget_closed_connections_total",
            "The number of client connections that were closed to free memory.",
            () => budget.CountOf(Shortage.ClosedConnection));
    }
}
