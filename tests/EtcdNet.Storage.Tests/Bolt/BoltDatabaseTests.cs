using System.Text;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Disk;
using EtcdNet.Testing;

namespace EtcdNet.Storage.Tests.Bolt;

/// <summary>
/// Tests the reader for untrusted bbolt files. The conformance tests cover files written by bbolt itself.
/// </summary>
public sealed class BoltDatabaseTests(ITestOutputHelper output)
{
    private readonly SimDisk _disk = new();

    [Fact]
    public void Reads_what_was_written()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        for (int round = 0; round < 8; round++)
        {
            BoltBucket[] buckets = [.. Enumerable.Range(0, random.Next(1, 6)).Select(i => new BoltBucket($"bucket{i}", RandomBolt.Pairs(random)))];
            using IDiskFile file = Store(RandomBolt.Write(buckets));
            var database = new BoltDatabase(file);
            Assert.Equal(buckets.Select(static bucket => bucket.Name), database.Buckets);
            Assert.Equal(file.Length, database.Size);
            foreach (BoltBucket bucket in buckets)
                Assert.Equal(bucket.Pairs.Select(Text), database.Pairs(bucket.Name).Select(Text));
            Assert.Empty(database.Pairs("another"));
        }
    }

    [Fact]
    public void Damage_is_found_or_harmless_and_never_endless()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        (int refused, int read) = (0, 0);
        for (int round = 0; round < 120; round++)
        {
            byte[] right = RandomBolt.Write([new BoltBucket("a", RandomBolt.Pairs(random)), new BoltBucket("b", RandomBolt.Pairs(random))]);
            byte[] wrong = RandomBolt.Damage(right, random);
            // Each pair needs an element of at least 16 bytes, and no element may be visited twice.
            int most = wrong.Length / 16;
            try
            {
                using IDiskFile file = Store(wrong);
                var database = new BoltDatabase(file);
                foreach (string bucket in database.Buckets)
                    Assert.InRange(database.Pairs(bucket).Count(), 0, most);
                read++;
            }
            catch (InvalidDataException)
            {
                refused++;
            }
        }
        output.WriteLine($"{refused} refused, {read} read");
        Assert.True(refused > 30 && read > 5, $"{refused} refused, {read} read");
    }

    [Theory]
    [InlineData(0, "the file is empty")]
    [InlineData(50, "it is not a bbolt database, or both of its meta pages are damaged")]
    [InlineData(8192, "the database is truncated: it has")]
    public void A_file_that_ends_too_early_is_named(int length, string message)
    {
        byte[] right = RandomBolt.Write([new BoltBucket("a", [new BoltPair("k"u8.ToArray(), "v"u8.ToArray())])]);
        var error = Assert.Throws<InvalidDataException>(() =>
        {
            using IDiskFile file = Store(right[..length]);
            return new BoltDatabase(file);
        });
        Assert.StartsWith(message, error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void One_good_meta_page_is_enough(int damaged)
    {
        byte[] bytes = RandomBolt.Write([new BoltBucket("a", [new BoltPair("k"u8.ToArray(), "v"u8.ToArray())])]);
        bytes[(damaged * 4096) + 40] ^= 1;
        using IDiskFile file = Store(bytes);
        Assert.Equal(["6B=76"], new BoltDatabase(file).Pairs("a").Select(Text));
    }

    [Fact]
    public void Adjacent_pages_are_read_together_and_singly_if_that_fails()
    {
        BoltPair[] pairs = [.. Enumerable.Range(0, 200).Select(i => new BoltPair(new[] { (byte)i }, new byte[1900]))];
        using IDiskFile file = Store(RandomBolt.Write([new BoltBucket("a", pairs)]));
        var database = new BoltDatabase(file);
        var offsets = new HashSet<long>();
        _disk.BeforeRead = (_, offset) => offsets.Add(offset);
        Assert.Equal(pairs.Select(Text), database.Pairs("a").Select(Text));
        Assert.InRange(offsets.Count, 1, 20);

        // A read that reaches beyond the wanted page can fail because of a page that is not needed.
        long failing = offsets.Order().ElementAt(offsets.Count / 2);
        _disk.BeforeRead = (_, offset) =>
        {
            if (offset == failing && offsets.Remove(offset))
                throw new IOException("a bad sector");
        };
        Assert.Equal(pairs.Select(Text), database.Pairs("a").Select(Text));
        Assert.DoesNotContain(failing, offsets);
    }

    private IDiskFile Store(byte[] bytes)
    {
        IDiskFile file = _disk.Open("/db", DiskOpenMode.Create);
        file.Write(0, bytes);
        return file;
    }

    private static string Text(BoltPair pair) => $"{Convert.ToHexString(pair.Key.Span)}={Convert.ToHexString(pair.Value.Span)}";
}
