using System.Text;
using System.Text.RegularExpressions;

namespace EtcdNet.Conformance.Protocol.Frames;

/// <summary>Groups differences by step and problem, and shrinks and traces examples.</summary>
internal sealed partial class FailureReport(FrameServer etcd, FrameServer server)
{
    private const int ExamplesMax = 12;
    private const int TraceLinesMax = 24;

    public async Task<string> WriteAsync(IEnumerable<Difference> differences)
    {
        Difference[][] groups =
        [
            .. differences.OrderBy(static difference => difference.Sequence.Seed)
                .GroupBy(static difference => $"{difference.Problem} {difference.Step}")
                .OrderBy(static group => group.Key, StringComparer.Ordinal).Select(static group => group.ToArray()),
        ];
        var text = new StringBuilder($"{groups.Length} distinct differences. To repeat and shrink one, set ")
            .AppendLine("ETCDNET_SEED to its seed and ETCDNET_FRAME_SEEDS to 1.");
        foreach (Difference[] group in groups)
        {
            text.AppendLine($"{group[0].Step} -- {group[0].Problem}");
            foreach (var same in group.GroupBy(Symptom))
                text.AppendLine($"    {same.Key} ({same.Count()} times, seed {same.First().Sequence.Seed})");
        }

        // Takes the examples from as many kinds of steps as possible.
        IEnumerable<Difference> examples = groups.Select(static group => group[0])
            .GroupBy(static difference => difference.Step.Kind).SelectMany(static kind => kind.Index())
            .OrderBy(static ranked => ranked.Index).Select(static ranked => ranked.Item).Take(ExamplesMax);
        return text.AppendJoin("", await Task.WhenAll(examples.Select(ExplainAsync))).ToString();
    }

    private static string Symptom(Difference difference) =>
        $"{difference.Server}, {difference.Sequence.Setting}: {StreamId().Replace(difference.Detail, "stream N")}";

    [GeneratedRegex(@"stream (ID )?\d+")]
    private static partial Regex StreamId();

    private static string Excerpt(IReadOnlyList<string> trace)
    {
        IEnumerable<string> lines = trace.Count <= TraceLinesMax
            ? trace
            : [.. trace.Take(TraceLinesMax / 2), "...", .. trace.TakeLast(TraceLinesMax / 2)];
        return string.Concat(lines.Select(static line => $"    {line}\n"));
    }

    private async Task<string> ExplainAsync(Difference difference)
    {
        Sequence sequence = difference.Sequence;
        PlannedStep[] steps = [.. sequence.Steps.Take(difference.Index + 1)];
        string title = $"\nSeed {sequence.Seed}, {difference.Server}, {sequence.Setting}: {difference.Detail}, but "
            + $"{difference.Problem}\n  Steps:\n{Excerpt([.. steps.Select(static step => $"{step}")])}";
        if (await RepeatAsync(difference, [steps[^1]]) is { } alone)
            return title + alone;
        if (await RepeatAsync(difference, steps) is not { } shortest)
            return title + "  The difference did not repeat, so it depends on a race.\n";
        foreach (PlannedStep step in steps[..^1])
        {
            PlannedStep[] fewer = [.. steps.Where(other => other != step)];
            if (await RepeatAsync(difference, fewer) is { } shorter)
                (steps, shortest) = (fewer, shorter);
        }

        return title + shortest;
    }

    /// <summary>Describes a run of the steps, or returns null unless the last has the same problem.</summary>
    private async Task<string?> RepeatAsync(Difference difference, PlannedStep[] steps)
    {
        Sequence sequence = difference.Sequence with { Steps = steps };
        Outcome[][] runs = await Task.WhenAll(etcd.RunAsync(sequence, true), server.RunAsync(sequence, true));
        bool repeats = Difference.Find(sequence, server.Name, runs[0], runs[1])
            .Any(found => found.Index == steps.Length - 1 && found.Problem == difference.Problem);
        return repeats
            ? $"  Shrunk to:\n{Excerpt([.. steps.Select(static step => $"{step}")])}"
                + $"  The last step on etcd:\n{Excerpt(runs[0][^1].Trace)}"
                + $"  The last step on {server.Name}:\n{Excerpt(runs[1][^1].Trace)}"
            : null;
    }
}
