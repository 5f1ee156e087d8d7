using System.Text;
using EtcdNet.Storage.Bolt;
using EtcdNet.Testing;
using EtcdNet.Testing.Bolt;
using BoltPair = EtcdNet.Storage.Bolt.BoltPair;

namespace EtcdNet.Storage.Tests.Bolt;

/// <summary>Tests the bbolt writer by checking its files page by page with <see cref="BoltReader"/>.</summary>
public sealed class BoltFileTests(ITestOutputHelper output)
{
    [Fact]
    public void Empty_buckets_are_empty_leaves()
    {
        BoltReader read = BoltReader.Read(Make(new BoltBucket("b", []), new BoltBucket("a", [])));
        Assert.Equal(["a", "b"], read.Buckets.Keys);
        Assert.All(read.Buckets.Values, Assert.Empty);
    }

    [Fact]
    public void Random_buckets_of_all_sizes()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        int deepest = 0;
        for (int round = 0; round < 50; round++)
        {
            BoltBucket[] buckets = [.. Enumerable.Range(0, random.Next(1, 6)).Select(i => new BoltBucket($"bucket{i}", RandomBolt.Pairs(random)))];
            BoltReader read = BoltReader.Read(RandomBolt.Write(buckets, random.Next(1, 100_000)));
            foreach (BoltBucket bucket in buckets)
                AssertSame(bucket.Pairs, read.Buckets[bucket.Name]);
            deepest = Math.Max(deepest, read.Depth);
        }
        Assert.InRange(deepest, 3, 12);
    }

    [Theory]
    [InlineData(4096 - 16 - 16 - 8, 0)] // fills a page exactly
    [InlineData(4096 - 16 - 16 - 7, 1)]
    [InlineData(1_500_000, 366)]
    [InlineData(4096 * 3, 3)]
    public void A_large_value_goes_on_in_the_pages_behind(int bytes, int overflow)
    {
        BoltPair[] pairs = [Pair("00000001", 4096 - 16 - 16 - 8), Pair("00000002", bytes)];
        byte[] file = Make(new BoltBucket("large", pairs));
        AssertSame(pairs, BoltReader.Read(file).Buckets["large"]);
        // Two meta pages, the freelist, two leaves, a branch and the root.
        Assert.Equal(7 + overflow, file.Length / 4096);
    }

    [Theory]
    [InlineData(300)]
    [InlineData(2100)]
    [InlineData(4100)]
    [InlineData(10_000)]
    public void At_most_an_eighth_of_the_leaves_is_padding(int bytes)
    {
        BoltPair[] pairs = [.. Enumerable.Range(0, 500).Select(i => Pair($"{i:d8}", bytes))];
        byte[] file = Make(new BoltBucket("packed", pairs));
        AssertSame(pairs, BoltReader.Read(file).Buckets["packed"]);
        Assert.InRange(file.Length, 0, (500 * (16 + 8 + bytes) * 8 / 7) + (10 * 4096));
    }

    [Theory]
    [InlineData(1000)]
    [InlineData(4096)]
    [InlineData(131_072)]
    public void All_chunks_but_the_last_have_the_requested_size(int bytes)
    {
        BoltPair[] pairs = [.. Enumerable.Range(0, 30).Select(static i => Pair($"{i:d8}", i * i * 200))];
        var bucket = new BoltBucket("a", pairs);
        using var file = new BoltFile([bucket]);
        Assert.False(file.MeasureNext(int.MaxValue));
        var chunks = new List<byte[]>();
        while (file.WriteNext(bytes) is { IsEmpty: false } chunk)
            chunks.Add(chunk.ToArray());
        Assert.All(chunks.SkipLast(1), chunk => Assert.Equal(bytes, chunk.Length));
        Assert.True(Make(bucket).SequenceEqual(chunks.SelectMany(static chunk => chunk)));
    }

    [Fact]
    public void Keys_longer_than_a_page_make_a_tree_all_the_same()
    {
        BoltPair[] pairs = [.. Enumerable.Range(0, 50).Select(static i => new BoltPair(Encoding.ASCII.GetBytes($"{i:d3}{new string('k', 30_000)}"), new byte[i]))];
        BoltReader read = BoltReader.Read(Make(new BoltBucket("long", pairs)));
        AssertSame(pairs, read.Buckets["long"]);
        Assert.InRange(read.Depth, 2, 8);
    }

    [Fact]
    public void Every_number_of_small_pairs()
    {
        BoltPair[] all = [.. Enumerable.Range(0, 3000).Select(static i => Pair($"{i:d8}", 700))];
        for (int count = 0; count < all.Length; count = count < 600 ? count + 1 : count + 97)
            AssertSame(all.Take(count), BoltReader.Read(Make(new BoltBucket("small", all.Take(count)))).Buckets["small"]);
    }

    [Fact]
    public void What_cannot_be_stored_is_refused()
    {
        Assert.Throws<InvalidOperationException>(static () => Make(new BoltBucket("x", [Pair("b", 1), Pair("a", 1)])));
        Assert.Throws<InvalidOperationException>(static () => Make(new BoltBucket("x", [Pair("a", 1), Pair("a", 1)])));
        Assert.Throws<InvalidOperationException>(static () => Make(new BoltBucket("x", [Pair("", 1)])));
        Assert.Throws<InvalidOperationException>(static () => Make(new BoltBucket("x", [Pair(new string('k', 32_769), 1)])));
        Assert.NotEmpty(Make(new BoltBucket("x", [Pair(new string('k', 32_768), 1)])));
    }

    [Theory]
    [InlineData(100, 101)]
    [InlineData(101, 100)]
    [InlineData(1, 100_000)]
    public void A_bucket_that_is_not_the_same_twice_is_noticed(int first, int second)
    {
        int passes = 0;
        IEnumerable<BoltPair> Pairs()
        {
            int count = passes++ == 0 ? first : second;
            for (int i = 0; i < count; i++)
                yield return Pair($"{i:d8}", 1000);
        }

        Assert.Throws<InvalidOperationException>(() => Make(new BoltBucket("x", Pairs())));
        Assert.Equal(2, passes);
    }

    [Fact]
    public void The_reader_sees_what_is_wrong()
    {
        byte[] right = Make(new BoltBucket("a", Enumerable.Range(0, 2000).Select(static i => Pair($"{i:d8}", 20))));
        BoltReader.Read(right);
        // Offsets to corrupt: the meta page, its checksum, the freelist, and the header and elements of every fifth
        // page.
        int[] places = [16, 40, 72, (2 * 4096) + 8, .. Enumerable.Range(3, (right.Length / 4096) - 3).Where(static page => page % 5 == 3).SelectMany(static page => new[] { 0, 8, 10, 12, 20, 24 }.Select(at => (page * 4096) + at))];
        foreach (int place in places)
        {
            byte[] wrong = [.. right];
            wrong[place] ^= 1;
            Assert.Throws<InvalidDataException>(() => BoltReader.Read(wrong));
        }
    }

    private static byte[] Make(params BoltBucket[] buckets) => RandomBolt.Write(buckets);

    private static BoltPair Pair(string key, int valueBytes)
    {
        byte[] value = new byte[valueBytes];
        value.AsSpan().Fill((byte)(key.Length == 0 ? 0 : key[^1]));
        return new BoltPair(Encoding.ASCII.GetBytes(key), value);
    }

    private static void AssertSame(IEnumerable<BoltPair> expected, EtcdNet.Testing.Bolt.BoltPair[] read)
    {
        int i = 0;
        foreach (BoltPair pair in expected)
        {
            Assert.True(i < read.Length && pair.Key.Span.SequenceEqual(read[i].Key) && pair.Value.Span.SequenceEqual(read[i].Value), $"pair {i}");
            i++;
        }
        Assert.Equal(i, read.Length);
    }
}
