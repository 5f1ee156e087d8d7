using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Mvcc.Index;
using EtcdNet.StateMachine.Tests.Support;

namespace EtcdNet.StateMachine.Tests.Mvcc.Index;

/// <summary>Tests the limit on the pages that readers retain, and that readers hold an epoch only briefly.</summary>
public sealed class RetainedPagesTests
{
    private const int Keys = 50_000;

    private readonly Machine _machine = new();

    public RetainedPagesTests()
    {
        _machine.State.BeginBatch();
        for (int i = 0; i < Keys; i++)
            _machine.Put(Key(i));
        _machine.State.EndBatch();
    }

    private KeyIndex Index => _machine.Store.Index;

    [Fact]
    public void Suspended_readers_together_retain_little_more_than_one_index()
    {
        var readers = new Stack<IndexEpoch>();
        Index.Pool.Waiting = () => readers.Pop().Dispose();
        for (int i = 0; i < 32; i++)
        {
            readers.Push(Index.Reader.Enter());
            ReplaceAllPages();
            Assert.InRange(Index.SlabBytes, 0, (2 * Index.UsedBytes) + (5 << 20));
        }
        Assert.NotEmpty(readers);
    }

    [Fact]
    public void The_writer_does_not_wait_for_an_index_that_is_being_saved_or_for_short_reads()
    {
        Index.Pool.Waiting = static () => Assert.Fail("the writer had to wait");
        using IndexImage image = Index.CaptureImage();
        ReplaceAllPages();
        using IndexEpoch reader = Index.Reader.Enter();
        _machine.Put("z");
        Assert.InRange(Index.SlabBytes - Index.UsedBytes, 5 << 20, long.MaxValue);
    }

    [Fact]
    public void A_count_at_an_old_revision_leaves_its_epoch_between_steps_and_ignores_later_writes()
    {
        long old = _machine.Store.CurrentRevision;
        ReplaceAllPages();
        (var counter, var random, int steps) = (new KeyCounter(Index.Reader, KeyRange.All, old), new Random(1), 0);
        for (; counter.Step(); steps++)
        {
            Assert.False(Index.Published.HasReaders);
            int first = random.Next(Keys);
            _machine.Delete(Key(first), Key(first + 100));
            _machine.Put(Key(first));
        }
        Assert.InRange(steps, 100, Keys);
        Assert.Equal(Keys, counter.Count);
    }

    [Fact]
    public void Counts_that_are_derived_from_earlier_ones_are_exact()
    {
        ReplaceAllPages();
        var random = new Random(2);
        for (int i = 0; i < 500; i++)
        {
            (int written, int start) = (Keys - (777 * random.Next(3)), random.Next(Keys));
            int end = Keys - (500 * random.Next(3));
            RangeResponse page = _machine.Range(
                Key(start), end == Keys ? "\0" : Key(end), 1 + written, static request => request.Limit = 1);
            Assert.Equal(Math.Max(0, Math.Min(written, end) - start), page.Count);
        }
    }

    [Theory]
    [InlineData("")]
    [InlineData("l")]
    public void A_comparison_holds_no_epoch_while_it_reads_a_value(string end)
    {
        bool? wasHeld = null;
        _machine.Backend.AtNextRead = () => wasHeld = Index.Published.HasReaders;
        _machine.State.Txns.Read(Op.Txn(when: [Op.When(Key(0), Compare.Types.CompareTarget.Value, "=", end: end)]));
        Assert.False(wasHeld);
    }

    private static string Key(int number) => $"k{number:d5}".PadRight(120);

    private void ReplaceAllPages()
    {
        for (int i = 0; i < Keys; i += 10)
            _machine.Put(Key(i) + '+');
    }
}
