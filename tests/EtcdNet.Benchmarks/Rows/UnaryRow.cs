using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Rows;

/// <summary>
/// A row that repeats one request using <see cref="H2Load"/>. <c>call</c> returns the request for a round.
/// </summary>
internal sealed class UnaryRow(string word, string title, int requests, Clients clients, Func<int, Call> call) : Row(word, $"{title}, {clients}", requests)
{
    /// <summary>
    /// Whether the requests are divided among all members, each with its own clients, instead of sent only to the
    /// leader.
    /// </summary>
    public bool AsksAll { get; init; }

    /// <summary>The number of CPU-bound processes that run during the measurement.</summary>
    public int BusyLoops { get; init; }

    /// <inheritdoc/>
    public override async Task<Measurement> RunAsync(Fleet fleet, int round, int requests)
    {
        Call request = call(round);
        Uri[] servers = AsksAll ? [.. fleet.Urls] : [fleet.Urls[0]];
        int share = requests / servers.Length;
        long handled = request.IsHttp ? 0 : await fleet.HandledAsync(request.Path);
        Command[] busy = [.. Enumerable.Range(0, BusyLoops).Select(static _ => Command.Start("sh", ["-c", "while :; do :; done"]))];
        Measurement result;
        try
        {
            result = await fleet.MeasureAsync(
                share * servers.Length, async () => Played.Together(await Task.WhenAll(servers.Select(server => H2Load.RunAsync(server, request, clients, share)))));
        }
        finally
        {
            foreach (Command loop in busy)
                await loop.DisposeAsync();
        }

        // The gateway reports errors in the HTTP status, but gRPC does not.
        long done = request.IsHttp ? share * servers.Length : await fleet.HandledAsync(request.Path) - handled;
        return done == share * servers.Length
            ? result
            : throw new InvalidOperationException($"{fleet.Target.Name} answered {done} of {share * servers.Length} calls of {request.Path} with OK");
    }
}
