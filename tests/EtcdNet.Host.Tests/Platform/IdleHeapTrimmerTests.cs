using EtcdNet.Platform;
using EtcdNet.Testing;

namespace EtcdNet.Host.Tests.Platform;

/// <summary>Tests when an idle member returns memory. All sizes are in MiB.</summary>
public sealed class IdleHeapTrimmerTests : IDisposable
{
    private readonly ManualTimeProvider _time = new();
    private readonly FakeHeap _heap = new();
    private readonly IdleHeapTrimmer _trimmer;

    public IdleHeapTrimmerTests() =>
        _trimmer = new IdleHeapTrimmer(_heap, () => _heap.State << 20, TimeSpan.FromSeconds(1), _time);

    public void Dispose() => _trimmer.Dispose();

    [Fact]
    public void A_state_that_shrinks_without_any_allocation_is_returned_once()
    {
        _heap.State = 200;
        Pass(10);
        Assert.Equal(0, _heap.Trims);
        (_heap.State, _heap.Garbage) = (0, 200);
        Pass(10);
        Assert.Equal((1, 0), (_heap.Trims, _heap.Garbage));
    }

    [Fact]
    public void A_busy_member_is_not_paused()
    {
        _heap.Garbage = 200;
        for (int i = 0; i < 10; i++)
        {
            _heap.Allocated += 3;
            Pass(1);
        }
        Assert.Equal(0, _heap.Trims);
        Pass(1);
        Assert.Equal(1, _heap.Trims);
    }

    [Theory]
    [InlineData(0, 15)]
    [InlineData(1000, 400)]
    public void A_small_share_of_garbage_is_left(long state, long garbage)
    {
        (_heap.State, _heap.Garbage) = (state, garbage);
        Pass(10);
        Assert.Equal(0, _heap.Trims);
    }

    [Fact]
    public void Memory_that_a_trim_did_not_free_causes_no_further_trim()
    {
        _heap.Objects = 40;
        Pass(10);
        Assert.Equal(1, _heap.Trims);
    }

    [Theory]
    [InlineData(0, 1)]
    [InlineData(100, 0)]
    public void Many_objects_are_first_collected_in_the_background_and_prevent_a_pause_if_alive(long alive, int trims)
    {
        (_heap.Objects, _heap.DeadObjects, _heap.Garbage) = (alive, 300, 300);
        Pass(10);
        Assert.Equal((1, trims), (_heap.BackgroundCollections, _heap.Trims));
    }

    [Theory]
    [InlineData(200, 3)]
    [InlineData(300, 1)]
    public void A_pause_of_more_than_a_quarter_of_the_election_timeout_is_not_repeated(int milliseconds, int trims)
    {
        _heap.Pause = TimeSpan.FromMilliseconds(milliseconds);
        for (int i = 0; i < 3; i++)
        {
            _heap.Garbage += 200;
            Pass(10);
        }
        Assert.Equal(trims, _heap.Trims);
    }

    private void Pass(int intervals)
    {
        for (int i = 0; i < intervals; i++)
            _time.Advance(IdleHeapTrimmer.Interval);
    }

    private sealed class FakeHeap : RuntimeHeap
    {
        public long State { get; set; }

        public long Objects { get; set; } = 10;

        public long Garbage { get; set; }

        /// <summary>The part of the garbage that no collection has found yet.</summary>
        public long DeadObjects { get; set; }

        public long Allocated { get; set; }

        public TimeSpan Pause { get; set; }

        public int Trims { get; private set; }

        public int BackgroundCollections { get; private set; }

        public override long ProcessBytes => (State + Objects + Garbage) << 20;

        public override long AllocatedBytes => Allocated << 20;

        public override long ObjectBytes => (Objects + DeadObjects) << 20;

        public override void CollectInBackground() =>
            (DeadObjects, BackgroundCollections) = (0, BackgroundCollections + 1);

        public override TimeSpan Trim()
        {
            (Garbage, DeadObjects, Trims) = (0, 0, Trims + 1);
            return Pause;
        }
    }
}
