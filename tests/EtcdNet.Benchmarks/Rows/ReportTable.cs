using System.Globalization;
using System.Text;

namespace EtcdNet.Benchmarks.Rows;

/// <summary>Renders a report as Markdown tables for workloads, memory and scaling.</summary>
internal static class ReportTable
{
    /// <summary>Returns the Markdown text.</summary>
    public static string Of(Report report)
    {
        var text = new StringBuilder($"- {report.Machine}\n- {report.Etcd}\n- {report.EtcdNet}\n");
        Add(text, "work", report.Results.Where(static result => !result.IsMemory));
        Add(text, "memory under it", report.Results.Where(static result => result.IsMemory));
        Result[] steps = [.. report.Results.Where(static result => result.Scale is not null && result.Figure == Figure.Cpu.Name)];
        if (steps.Length > 0)
            text.Append(
                "\n| growth | figure | etcd | EtcdNet | ratio | EtcdNet grew | log n grew | reached |\n"
                + "|---|---|---|---|---|---|---|---|\n");
        foreach (IGrouping<string, Result> growth in steps.GroupBy(static result => result.Scale!.Of))
            AddGrowth(text, [.. growth.OrderBy(static step => step.Scale!.Size)]);
        return text.ToString();
    }

    private static void Add(StringBuilder text, string what, IEnumerable<Result> results)
    {
        Result[] rows = [.. results];
        if (rows.Length == 0)
            return;
        text.Append($"\n| {what} | figure | etcd | EtcdNet | ratio | target |\n");
        text.Append("|---|---|---|---|---|---|\n");
        foreach (Result row in rows)
        {
            text.Append($"| {row.Title} | {row.Figure} | {Format(row.Etcd)} | ");
            text.Append($"{Format(row.EtcdNet)} | {Format(row.Ratio)} | {Target(row)} |\n");
        }
    }

    private static string Target(Result row) => row.Bound is { } limit
        ? $"{(row.MoreIsBetter ? '≥' : '≤')} {Format(limit)}{(row.IsReached is false ? " **missed**" : "")}"
        : "";

    /// <summary>
    /// Compares each scaling step with the previous one. The cost may grow at most with the logarithm of the size.
    /// </summary>
    private static void AddGrowth(StringBuilder text, Result[] steps)
    {
        for (int i = 0; i < steps.Length; i++)
        {
            Result step = steps[i];
            text.Append($"| {step.Scale!.Of}: {step.Scale.Size:N0} | {step.Figure} | {Format(step.Etcd)} | {Format(step.EtcdNet)} | {Format(step.Ratio)} |");
            if (i == 0 || steps[i - 1].Scale!.Size == 1)
            {
                text.Append(" | | |\n");
                continue;
            }

            double grew = step.EtcdNet / steps[i - 1].EtcdNet;
            double allowed = Math.Log(step.Scale.Size) / Math.Log(steps[i - 1].Scale!.Size);
            text.Append($" {Format(grew)} | {Format(allowed)} | {(grew <= allowed ? "yes" : "**no**")} |\n");
        }
    }

    /// <summary>Formats a number with about three significant digits.</summary>
    public static string Format(double figure) => figure.ToString(figure switch { < 10 => "0.00", < 100 => "0.0", _ => "#,0" }, CultureInfo.InvariantCulture);
}
