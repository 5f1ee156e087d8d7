using EtcdNet.Benchmarks.Rows;

namespace EtcdNet.Benchmarks.Wide.Servers;

/// <summary>One operation of a <see cref="Script"/>: its connection, the index of its loop and its number.</summary>
internal readonly record struct Turn(Bench Bench, Caller Caller, int Loop, int Number);

/// <summary>Measures operations that consist of any calls.</summary>
internal static class Script
{
    /// <summary>Repeats an operation in one loop per stream. See <see cref="Bench.MeasureAsync"/>.</summary>
    public static async Task<Cost> MeasureAsync(
        Bench bench, Clients clients, Func<Turn, Task> operation, int count = int.MaxValue, int length = 1)
    {
        Caller[] callers = [.. Enumerable.Range(0, clients.Connections).Select(_ => new Caller(bench))];
        try
        {
            return await bench.MeasureAsync(
                budget => budget.RepeatAsync(
                    clients.Connections * clients.Streams,
                    (loop, number) => operation(new Turn(bench, callers[loop % callers.Length], loop, number))),
                count, length);
        }
        finally
        {
            foreach (Caller caller in callers)
                caller.Dispose();
        }
    }
}
