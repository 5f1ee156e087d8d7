using EtcdNet.Storage.Faster;

namespace EtcdNet.Storage.Tests.Faster;

public sealed class ReadAheadTests
{
    private const int RecordBytes = 512;
    private const int Records = 200;
    private readonly byte[] _file = new byte[Records * RecordBytes];
    private readonly List<int> _reads = [];
    private readonly ReadAhead _ahead;
    private long _readableUntil = long.MaxValue;

    public ReadAheadTests()
    {
        new Random(1).NextBytes(_file);
        _ahead = new ReadAhead(Read);
    }

    [Fact]
    public void Neighbours_are_read_once()
    {
        AssertRead(Enumerable.Range(0, Records));
        Assert.InRange(_reads.Count, 1, 6);
    }

    [Fact]
    public void Scattered_records_are_read_alone()
    {
        AssertRead([0, 100, 99, 150, 3]);
        Assert.Equal(Enumerable.Repeat(RecordBytes, 5), _reads);
    }

    [Fact]
    public void What_may_still_change_is_not_read_ahead()
    {
        AssertRead([0, 1], finalUntil: 3 * RecordBytes);
        _file[3 * RecordBytes] ^= 1;
        AssertRead([2, 3]);
    }

    [Fact]
    public void What_was_wrong_is_read_again()
    {
        AssertRead([0, 1, 2]);
        _file[2 * RecordBytes] ^= 1;
        _ahead.Forget();
        AssertRead([2]);
    }

    [Fact]
    public void Damage_behind_a_record_does_not_fail_it()
    {
        _readableUntil = 3 * RecordBytes;
        AssertRead([0, 1, 2]);
        Assert.Throws<StoreCorruptedException>(() => AssertRead([3]));
    }

    [Fact]
    public void What_lies_behind_the_end_of_the_file_is_not_given_out()
    {
        AssertRead([Records - 3, Records - 2]);
        Assert.Equal(_file[^RecordBytes..], _ahead.Read(new RecordPlace(_file.Length - RecordBytes, 2 * RecordBytes), long.MaxValue).ToArray());
    }

    private void AssertRead(IEnumerable<int> records, long finalUntil = long.MaxValue)
    {
        foreach (int record in records)
            Assert.Equal(_file.AsSpan(record * RecordBytes, RecordBytes), _ahead.Read(new RecordPlace(record * RecordBytes, RecordBytes), finalUntil));
    }

    private int Read(long address, Span<byte> target)
    {
        _reads.Add(target.Length);
        if (address + target.Length > _readableUntil)
            throw new StoreCorruptedException("file", address, "planted");
        int count = (int)Math.Min(target.Length, _file.Length - address);
        _file.AsSpan((int)address, count).CopyTo(target);
        return count;
    }
}
