using System.Globalization;
using System.Text.RegularExpressions;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks.Rows;

/// <summary>
/// A row whose load comes from etcd's benchmark tool (<c>tools/benchmark</c>), and therefore from etcd's client
/// library. <c>command</c> is the tool's subcommand with its arguments.
/// </summary>
internal sealed partial class LoadToolRow(string word, string title, int requests, Clients clients, params string[] command)
    : Row(word, $"{title}, {clients}, etcd's load tool", requests)
{
    private static readonly TimeSpan _limit = TimeSpan.FromMinutes(5);

    /// <inheritdoc/>
    public override string Series => nameof(GoProgram.LoadTool);

    /// <inheritdoc/>
    public override string? Obstacle => GoProgram.LoadTool.Obstacle;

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
            CommandResult result = await Command.RunAsync(GoProgram.LoadTool.Binary, arguments, limit: _limit);
            report = result.Output;
            // The tool exits with 0 even if requests fail.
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
