using System.Globalization;

namespace EtcdNet.Cli.Client;

/// <summary>Formats byte counts as etcd's tools do: <c>820 B</c>, <c>2.1 MB</c>, <c>25 kB</c>.</summary>
internal static class ByteSizeFormatter
{
    private const double Step = 1000;
    private static readonly string[] s_units = ["B", "kB", "MB", "GB", "TB", "PB", "EB"];

    public static string Of(long bytes)
    {
        if (bytes < 10)
            return string.Create(CultureInfo.InvariantCulture, $"{bytes} B");
        int unit = (int)Math.Floor(Math.Log(bytes) / Math.Log(Step));
        double value = Math.Floor((bytes / Math.Pow(Step, unit) * 10) + 0.5) / 10;
        return value < 10
            ? string.Create(CultureInfo.InvariantCulture, $"{value:F1} {s_units[unit]}")
            : string.Create(CultureInfo.InvariantCulture, $"{Math.Round(value, MidpointRounding.ToEven):F0} {s_units[unit]}");
    }
}
