using System.Globalization;
using System.Text.RegularExpressions;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Rows;

/// <summary>Work played by etcd's own load tool (<c>tools/benchmark</c> in its sources), and so by its client library.</summary>
/// <param name="word">Name on the command line.</param>
/// <param name="title">Name in the tables; the clients are added.</param>
/// <param name="requests">Requests of a run.</param>
/// <param name="clients">Who sends them.</param>
/// <param name="command">The tool's command, with its own arguments.</param>
internal sealed partial class LoadToolRow(string word, string title, int requests, Clients clients, params string[] command)
    : Row(word, $"{title}, {clients}, etcd's load tool", requests)
{
    private static readonly TimeSpan _limit = TimeSpan.FromMinutes(5);

    /// <inheritdoc/>
    public override string Series => nameof(LoadTool);

    /// <inheritdoc/>
    public override string? Obstacle => LoadTool.Obstacle;

    /// <inheritdoc/>
    public override async Task<Measurement> RunAsync(Fleet fleet, int round, int requests)
    {
        string[] arguments =
        [
            .. command, "--endpoints", fleet.Plain.Authority, "--precise", "--total", $"{requests}",
            "--conns", $"{clients.Connections}", "--clients", $"{clients.Connections * clients.Streams}",
        ];
        string report = "";
        Measurement cost = await fleet.MeasureAsync(requests, async () =>
        {
            CommandResult result = await Command.RunAsync(LoadTool.Program, arguments, limit: _limit);
            report = result.Output;
            // Failed requests leave its exit code at 0.
            return result.ExitCode == 0 && !report.Contains("Error distribution", StringComparison.Ordinal)
                ? new Played(Seconds(report, "Total:"), [])
                : throw new InvalidOperationException($"the load tool failed at {fleet.Target.Name}: {report}{result.Error}");
        });
        return cost with { P50Milliseconds = 1e3 * Seconds(report, "50% in"), P99Milliseconds = 1e3 * Seconds(report, "99% in") };
    }

    private static double Seconds(string report, string label) =>
        TimeLine().Matches(report).FirstOrDefault(line => line.Groups[1].Value == label) is { } found
            ? double.Parse(found.Groups[2].Value, CultureInfo.InvariantCulture)
            : throw new InvalidOperationException($"the load tool printed no line '{label}': {report}");

    [GeneratedRegex(@"^ *(\S.*?)\s+(\S+) secs\.$", RegexOptions.Multiline)]
    private static partial Regex TimeLine();
}
