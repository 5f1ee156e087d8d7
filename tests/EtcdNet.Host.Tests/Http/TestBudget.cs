using EtcdNet.Memory;
using EtcdNet.Testing;
using EtcdNet.Testing.Processes;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Host.Tests.Http;

/// <summary>A memory budget with 2 MiB for data and a manual clock.</summary>
internal sealed class TestBudget
{
    private readonly MemoryReservation[] _halves;

    public TestBudget()
    {
        Budget = new MemoryBudget(4 << 20, () => false, Time);
        _halves = [new(Budget.Internal), new(Budget.Internal)];
    }

    public ManualTimeProvider Time { get; } = new();

    public MemoryBudget Budget { get; }

    public void Fill() => Array.ForEach(_halves, half => half.Charge(Budget.DataBytes / 2));

    public void Free() => Array.ForEach(_halves, static half => half.Release(half.Bytes));

    /// <summary>Waits until this many reservations have begun to wait, and lets their time run out.</summary>
    public async Task RejectAsync(int count = 1)
    {
        await Deadline.UntilAsync(
            () => Task.FromResult(Budget.CountOf(Shortage.Waited) >= count && Time.ActiveTimers > 0),
            TimeSpan.FromSeconds(60));
        Time.Advance(MemoryBudget.WaitLimit + MemoryBudget.TickInterval);
    }

    /// <summary>Runs a request with a reservation, as the host does.</summary>
    public async Task RunAsync(HttpContext context, Func<Task> handle)
    {
        using var memory = new MemoryReservation(Budget.Internal);
        context.Features.Set(memory);
        await handle();
    }
}
