using EtcdNet.Storage.Bolt;

namespace EtcdNet.Storage.Tests.Bolt;

/// <summary>Helpers that generate, write and corrupt random bbolt files.</summary>
internal static class RandomBolt
{
    /// <summary>Returns a random number of sorted pairs with random sizes.</summary>
    public static BoltPair[] Pairs(Random random)
    {
        int count = random.Next(4) switch { 0 => random.Next(3), 1 => random.Next(100), 2 => random.Next(3000), _ => random.Next(400) };
        int keyBytesMax = random.Next(5) == 0 ? 3000 : random.Next(1, 40);
        int valueBytesMax = random.Next(4) switch { 0 => 0, 1 => 100, 2 => 5000, _ => 1000 };
        var pairs = new SortedDictionary<string, BoltPair>(StringComparer.Ordinal);
        for (int i = 0; i < count; i++)
        {
            byte[] key = new byte[random.Next(1, keyBytesMax + 1)];
            byte[] value = new byte[random.Next(200) == 0 ? random.Next(60_000) : random.Next(valueBytesMax + 1)];
            random.NextBytes(key);
            random.NextBytes(value);
            pairs[Convert.ToHexString(key)] = new BoltPair(key, value);
        }
        return [.. pairs.Values];
    }

    /// <summary>
    /// Writes the buckets with <see cref="BoltFile"/>, in chunks of about <c>slice</c> bytes, and returns the file's
    /// bytes.
    /// </summary>
    public static byte[] Write(BoltBucket[] buckets, int slice = 32_768)
    {
        using var file = new BoltFile(buckets);
        return Write(file, slice);
    }

    /// <summary>Writes a file in chunks of about <c>slice</c> bytes and returns its bytes.</summary>
    public static byte[] Write(BoltFile file, int slice = 32_768)
    {
        while (file.MeasureNext(slice))
        {
        }
        var bytes = new MemoryStream();
        while (file.WriteNext(slice) is { IsEmpty: false } piece)
            bytes.Write(piece.Span);
        Assert.Equal(file.Size, bytes.Length);
        Assert.True(file.WriteNext(slice).IsEmpty);
        return bytes.ToArray();
    }

    /// <summary>
    /// Returns a copy of a file with flipped bits, a page overwritten by another, or a truncated end.
    /// </summary>
    public static byte[] Damage(byte[] right, Random random)
    {
        byte[] wrong = [.. right];
        int pages = right.Length / 4096;
        switch (random.Next(4))
        {
            case 0:
                return wrong[..random.Next(right.Length)];
            case 1:
                right.AsSpan(random.Next(pages) * 4096, 4096).CopyTo(wrong.AsSpan(random.Next(pages) * 4096));
                return wrong;
            case 2:
                // The structural fields (header and elements) are at the start of a page.
                for (int i = random.Next(1, 4); i > 0; i--)
                    wrong[(random.Next(2, pages) * 4096) + random.Next(64)] ^= (byte)(1 << random.Next(8));
                return wrong;
            default:
                RandomNumbers(random, wrong.AsSpan(random.Next(2, pages) * 4096, 64));
                return wrong;
        }
    }

    private static void RandomNumbers(Random random, Span<byte> place)
    {
        // Small numbers are more likely to look valid.
        for (int i = 0; i < place.Length; i++)
            place[i] = random.Next(4) == 0 ? (byte)random.Next(20) : place[i];
    }
}
