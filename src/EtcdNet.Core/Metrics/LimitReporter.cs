using System.Collections.Concurrent;
using EtcdNet.Core.Logging;
using EtcdNet.Memory;
using EtcdNet.StateMachine.Errors;
using Prometheus;
using Serilog;

namespace EtcdNet.Core.Metrics;

/// <summary>Counts the limits that are reached, and warns about each at most once a minute. Thread-safe.</summary>
public sealed class LimitReporter(TimeProvider time, ILogger log)
{
    private readonly ConcurrentDictionary<string, Tally> _tallies = new(StringComparer.Ordinal);

    /// <summary>Exports the counts, and subscribes to the shortages of a memory budget.</summary>
    public void Bind(CollectorRegistry registry, MemoryBudget memory)
    {
        memory.LimitReached = shortage => Report(shortage == Shortage.Waited ? Limit.MemoryWait : Limit.MemoryBudget);
        Counter reached = registry.Factory().CreateCounter(
            "etcdnet_limit_reached_total", "The number of times that a limit rejected or delayed work.", ["limit"]);
        // An alert sees the first increase only if the series already exists.
        foreach (Limit limit in Limit.BuiltIn)
            reached.WithLabels(limit.Name);
        registry.AddBeforeCollectCallback(() =>
        {
            foreach ((string name, Tally tally) in _tallies)
                reached.WithLabels(name).IncTo(Volatile.Read(ref tally.Count));
        });
    }

    /// <summary>Records that a limit was reached, unless it is null. Never blocks.</summary>
    public void Report(Limit? limit, string? detail = null)
    {
        if (limit is null)
            return;
        Tally tally = _tallies.GetOrAdd(limit.Name, static (_, clock) => new Tally(clock), time);
        long count = Interlocked.Increment(ref tally.Count);
        if (tally.Warnings.TryAdmit(null, out _))
            Warn(limit, detail, count);
    }

    /// <summary>Records that a message with another member's proposals was dropped.</summary>
    public void ReportDroppedProposal() => Report(Limit.ProposalBacklog, "dropped proposals of another member");

    /// <summary>Records that simple tokens were dropped before they expired.</summary>
    public void ReportDroppedTokens() => Report(Limit.Tokens);

    // The caller may hold a lock, and the log of an embedded member runs the application's code.
    private void Warn(Limit limit, string? detail, long count) => _ = Task.Run(() =>
        (detail is null ? log : log.ForContext("detail", detail)).ForContext<LimitReporter>()
            .ForContext("limit", limit.Name).ForContext("total", count).ForContext("remedy", limit.Remedy)
            .Warning("a limit was reached"));

    private sealed class Tally(TimeProvider clock)
    {
        public long Count;

        public LogThrottle Warnings { get; } = new(clock, linesMax: 1, TimeSpan.FromMinutes(1));
    }
}
