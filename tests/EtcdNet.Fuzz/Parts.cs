namespace EtcdNet.Fuzz;

/// <summary>
/// Divides an input into parts at a separator. Unlike a length prefix, a separator stays valid when the fuzzer inserts
/// or removes bytes, so a target can add the lengths and checksums that its parser requires.
/// </summary>
internal static class Parts
{
    private const int CountMax = 200;

    private static ReadOnlySpan<byte> Separator => "\n~~\n"u8;

    /// <summary>Returns the first parts of an input.</summary>
    public static List<byte[]> Split(ReadOnlySpan<byte> input)
    {
        var parts = new List<byte[]>();
        foreach (Range range in input.Split(Separator))
        {
            parts.Add(input[range].ToArray());
            if (parts.Count == CountMax)
                break;
        }
        return parts;
    }

    /// <summary>The inverse of <see cref="Split"/>.</summary>
    public static byte[] Join(params IEnumerable<byte[]> parts) =>
        parts.Aggregate(static (joined, part) => [.. joined, .. Separator, .. part]);
}
