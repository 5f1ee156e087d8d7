using System.Globalization;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Rows;

/// <summary>The client concurrency: the number of connections and of in-flight requests on each.</summary>
internal sealed record Clients(int Connections, int Streams)
{
    /// <inheritdoc/>
    public override string ToString() => this is { Connections: 1, Streams: 1 } ? "one client" : $"{Connections:N0}×{Streams}";
}

/// <summary>Repeats one request with h2load, a separate process that uses little CPU.</summary>
internal static class H2Load
{
    private static readonly TimeSpan _limit = TimeSpan.FromMinutes(5);

    /// <summary>Sends the requests and waits for all responses.</summary>
    /// <exception cref="InvalidOperationException">
    /// A request failed at the HTTP level. gRPC errors are not detected, because they have status 200.
    /// </exception>
    public static async Task<Played> RunAsync(Uri server, Call call, Clients clients, int requests)
    {
        using var files = new TempDirectory();
        byte[] body = call.Body();
        await File.WriteAllBytesAsync(files.At("body"), body);
        List<string> kind = [.. call.Headers.SelectMany(static header => new[] { "-H", header })];
        if (call.IsHttp)
            kind.Add("--h1");
        if (body.Length > 0)
            kind.AddRange(["-d", files.At("body")]);
        string[] arguments =
        [
            "-c", $"{Math.Min(clients.Connections, requests)}", "-m", $"{clients.Streams}", "-n", $"{requests}", "-t", "1",
            "--log-file", files.At("log"), .. kind, new Uri(server, call.Path).ToString(),
        ];
        CommandResult result = await Command.RunAsync("h2load", arguments, limit: _limit);
        return result.ExitCode == 0 && result.Output.Contains($" {requests} succeeded", StringComparison.Ordinal)
            ? Read(files.At("log"))
            : throw new InvalidOperationException($"h2load of {server}{call.Path} failed: {result.Output}{result.Error}");
    }

    /// <summary>
    /// Parses h2load's log, which has one line per request: start in µs since the epoch, HTTP status and duration in
    /// µs.
    /// </summary>
    private static Played Read(string log)
    {
        (long Start, long Took)[] requests = [.. File.ReadLines(log).Select(static line => line.Split('\t')).Select(static fields => (Parse(fields[0]), Parse(fields[2])))];
        long began = requests.Min(static request => request.Start);
        long ended = requests.Max(static request => request.Start + request.Took);
        return new Played((ended - began) / 1e6, [.. requests.Select(static request => request.Took / 1e3).Order()]);
    }

    private static long Parse(string text) => long.Parse(text, CultureInfo.InvariantCulture);
}
