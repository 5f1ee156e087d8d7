using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Faster;
using EtcdNet.Testing;
using Xunit.Abstractions;

namespace EtcdNet.Storage.Tests.Faster;

public sealed class RecordIndexTests(ITestOutputHelper output)
{
    private readonly RecordIndex _index = new();

    [Theory]
    [InlineData(64)]
    [InlineData((1L << 48) - (1L << 32))]
    public void Finds_what_a_list_of_all_records_finds(long address)
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        var all = new List<(ulong Hash, RecordPlace Place)>();
        for (int number = 0; number < 100_000; number++)
        {
            // Some records share another record's hash, or the hash bits that select its chain.
            ulong hash = number > 0 && random.Next(10) == 0 ? all[random.Next(number)].Hash ^ ((ulong)random.Next(2) << 39) : (ulong)random.NextInt64(1L << 40);
            int bytes = 8 * random.Next(5, 3000);
            _index.Add(hash, new RecordPlace(address, bytes));
            all.Add((hash, new RecordPlace(address, Math.Min(bytes, RecordPlace.BytesMax))));
            address += bytes;
            _index.BeginAddress = all[number / 3].Place.Address;
        }

        bool IsLeft(RecordPlace place) => place.Address >= _index.BeginAddress;
        foreach (IGrouping<ulong, RecordPlace> same in all.GroupBy(static record => record.Hash, static record => record.Place))
            Assert.True(same.Where(IsLeft).Reverse().SequenceEqual(PlacesOf(same.Key).Where(IsLeft)), $"hash {same.Key:x}");
        foreach (IGrouping<ulong, RecordPlace> linked in all.GroupBy(static record => record.Hash & RecordLinks.MaskMin, static record => record.Place))
            Assert.Equal(IsLeft(linked.Last()) ? linked.Last().Address : RecordLinks.None, _index.LinkOf(linked.Key, RecordLinks.MaskMin));
    }

    [Fact]
    public void Takes_no_more_memory_while_as_many_records_are_collected_as_written()
    {
        const int Kept = 50_000;
        long before = GC.GetAllocatedBytesForCurrentThread();
        for (int number = 1; number < 20 * Kept; number++)
        {
            _index.BeginAddress = PlaceOf(number - Kept).Address;
            _index.Add(HashOf(number), PlaceOf(number));
        }
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 12 * Kept, 40 * Kept);
    }

    [Fact]
    public async Task Readers_find_every_record_while_pages_are_replaced()
    {
        const int Kept = 4000;
        const int Last = 3_000_000;
        int added = 0;
        // The permanent records have the highest addresses. Each record below them is collected when the next is added.
        RecordPlace KeptPlace(int number) => PlaceOf(Last + number);
        for (int number = 0; number < Kept; number++)
            _index.Add(HashOf(-number), KeptPlace(number));
        Task[] readers = [.. Enumerable.Range(0, 4).Select(_ => Task.Factory.StartNew(Read, default, TaskCreationOptions.LongRunning, TaskScheduler.Default))];
        while (Interlocked.Increment(ref added) < Last)
        {
            _index.BeginAddress = PlaceOf(added).Address;
            _index.Add(HashOf(added), PlaceOf(added));
        }
        await Task.WhenAll(readers);

        void Read()
        {
            for (int number = 0; Volatile.Read(ref added) < Last; number = (number + 1) % Kept)
                Assert.True(_index.Find(HashOf(-number)) == KeptPlace(number));
        }
    }

    private IEnumerable<RecordPlace> PlacesOf(ulong hash)
    {
        for (RecordPlace place = _index.Find(hash); place.Address != 0; place = _index.Find(hash, place.Address))
            yield return place;
    }

    private static ulong HashOf(int number) => new RevisionKey(new Revision(number, 0), 0).Hash;

    private static RecordPlace PlaceOf(int number) => new(64L * number, 64);
}
