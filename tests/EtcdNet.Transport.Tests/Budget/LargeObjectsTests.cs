using EtcdNet.Memory;
using EtcdNet.Runtime;

namespace EtcdNet.Transport.Tests.Budget;

public sealed class LargeObjectsTests
{
    private const int Large = 1 << 20;

    private Exception? _reported;
    private int _attempts;

    [Fact]
    public void A_failed_allocation_is_repeated_after_a_full_collection_and_not_reported()
    {
        using FailureScope scope = NewScope();
        int collections = GC.CollectionCount(GC.MaxGeneration);

        Assert.Single(LargeObjects.Create(Large, 2, FailTimes));

        Assert.Equal(3, _attempts);
        Assert.True(GC.CollectionCount(GC.MaxGeneration) >= collections + 2);
        Assert.Null(_reported);
    }

    [Theory]
    [InlineData(Large, 4)]
    [InlineData(100, 1)]
    public void The_last_failure_is_reported(int bytes, int attempts)
    {
        using FailureScope scope = NewScope();

        Assert.Throws<OutOfMemoryException>(() => LargeObjects.Create(bytes, int.MaxValue, FailTimes));

        Assert.Equal(attempts, _attempts);
        Assert.IsType<OutOfMemoryException>(_reported);
    }

    [Fact]
    public void A_failure_after_a_nested_allocation_is_repeated_too()
    {
        using FailureScope scope = NewScope();

        LargeObjects.Create(Large, 1, failures => (LargeObjects.NewBytes(Large), FailTimes(failures)));

        Assert.Equal(2, _attempts);
        Assert.Null(_reported);
    }

    [Fact]
    public void Only_an_array_that_is_too_short_is_replaced()
    {
        byte[] original = [1, 2];
        byte[] array = original;
        LargeObjects.Grow(ref array, 2);
        Assert.Same(original, array);

        LargeObjects.Grow(ref array, Large);
        Assert.Equal([1, 2, .. new byte[Large - 2]], array);
    }

    private FailureScope NewScope() => new(ownsProcess: false, error => _reported = error);

    // The runtime rejects an array of this length without trying to allocate it.
    private byte[] FailTimes(int failures) => new byte[++_attempts <= failures ? int.MaxValue : 1];
}
