namespace EtcdNet.Benchmarks.Wide.Programs;

/// <summary>What etcd's tools do instead of a command, with a check if the command's does not apply.</summary>
internal sealed record Equivalent(
    string Name, Func<Store, Task<string>> RunAsync, Func<Store, string, Task<bool>>? CheckAsync = null);

/// <summary>A command, which is measured together with the member that it calls.</summary>
/// <param name="Name">The middle of the row's name.</param>
/// <param name="RunAsync">Runs the command, and returns its output.</param>
/// <param name="CheckAsync">Returns whether the command, which had this output, has done its job.</param>
internal sealed record CommandRow(
    string Name, Func<Store, Task<string>> RunAsync, Func<Store, string, Task<bool>> CheckAsync)
{
    /// <summary>Runs before each repetition, and is not measured.</summary>
    public Func<Store, Task> PrepareAsync { get; init; } = static _ => Task.CompletedTask;

    /// <summary>The nearest equivalent, if etcd's tools lack the command.</summary>
    public Equivalent? Beside { get; init; }

    /// <summary>Returns a check that the output contains a text at least this often.</summary>
    public static Func<Store, string, Task<bool>> Prints(Func<Store, string> text, Func<Store, int>? times = null) =>
        (store, output) => Task.FromResult(output.AsSpan().Count(text(store)) >= (times?.Invoke(store) ?? 1));

    public WideRow For(string kind, string prefix, Input input) =>
        new(kind, $"{prefix}-{Name}-{input.Name}", side => MeasureAsync(side, input))
        {
            Stage = $"{prefix}-{input.Name}", Beside = Beside?.Name,
        };

    // The number of repetitions is fixed, so that both sides leave the same history for the next row.
    private async Task<Cost> MeasureAsync(Side side, Input input)
    {
        Store store = await side.SharedAsync("store", () => Store.StartAsync(side, input));
        Equivalent? other = side.Target.IsEtcdNet ? null : Beside;
        var meter = new CostMeter(() => CostMeter.EndedChildrenSeconds() + ProcessMeter.CpuSeconds(store.Server.Id));
        for (int left = side.Scaled(input.Repeats); left > 0; left--)
        {
            await PrepareAsync(store);
            string output = await meter.AddAsync(() => (other?.RunAsync ?? RunAsync)(store));
            if (!await (other?.CheckAsync ?? CheckAsync)(store, output))
                throw new InvalidOperationException($"{side.Target.Name} printed {string.Concat(output.Take(300))}");
        }

        return meter.Cost;
    }
}
