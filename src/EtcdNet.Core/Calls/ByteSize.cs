using System.Globalization;

namespace EtcdNet.Core.Calls;

/// <summary>Formats sizes as etcd and its tools do, in powers of 1000: <c>37 kB</c>, <c>1.2 GB</c>.</summary>
public static class ByteSize
{
    private static readonly string[] s_units = ["B", "kB", "MB", "GB", "TB", "PB", "EB"];

    /// <summary>Formats a size. <paramref name="rounding"/> decides whether 12.5 kB becomes 12 or 13 kB.</summary>
    public static string Text(long bytes, MidpointRounding rounding = MidpointRounding.ToEven)
    {
        double value = bytes;
        int unit = 0;
        for (; value >= 1000; unit++)
            value /= 1000;
        value = Math.Floor((value * 10) + 0.5) / 10;
        return unit > 0 && value < 10
            ? string.Create(CultureInfo.InvariantCulture, $"{value:F1} {s_units[unit]}")
            : string.Create(CultureInfo.InvariantCulture, $"{Math.Round(value, rounding):F0} {s_units[unit]}");
    }
}
