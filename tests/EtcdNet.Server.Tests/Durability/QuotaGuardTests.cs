using System.Buffers;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Server.Services;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Disk;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Server.Tests.Durability;

/// <summary>When a write that finds no room is refused, and when it waits for some.</summary>
public sealed class QuotaGuardTests
{
    private const int Reserve = 1 << 20;
    private const long Quota = 1000;

    private readonly ManualTimeProvider _time = new();
    private readonly List<string> _alarms = [];
    private readonly EmptyBackend _backend = new();
    private readonly QuotaGuard _guard;
    private long _free = 2 * Reserve;
    private int _asked;
    private bool _isRoomComing;

    public QuotaGuardTests()
    {
        var disk = new SimDisk
        {
            FreeIn = _ =>
            {
                _asked++;
                return _free;
            },
        };
        _guard = new QuotaGuard(_backend, new DiskSpaceGuard(disk, [new DiskReserve("/data", Reserve)], _time), static () => 0, Quota, _alarms.Add, _time)
        {
            IsRoomComing = () => _isRoomComing,
        };
    }

    [Fact]
    public void What_fits_goes_through_at_once()
    {
        Assert.True(Check().IsCompletedSuccessfully);
        Assert.Empty(_alarms);
    }

    [Fact]
    public async Task A_full_disk_refuses_at_once()
    {
        _free = Reserve;
        await AssertRefusedAsync(Check());
        Assert.Equal("/data has 1048576 bytes free and needs 1049088", Assert.Single(_alarms));
    }

    [Fact]
    public void A_full_quota_refuses_at_once_whatever_room_the_disk_will_have()
    {
        (_isRoomComing, _backend.SizeInBytes) = (true, Quota);
        Exception? refusal = Record.Exception(() => { Check(); });
        Assert.Equal(EtcdError.NoSpace.Message, Assert.IsType<EtcdException>(refusal).Message);
        Assert.Equal("the store takes 1000 bytes of a quota of 1000", Assert.Single(_alarms));
    }

    [Fact]
    public async Task Writes_wait_for_room_that_is_coming()
    {
        (_free, _isRoomComing) = (Reserve, true);
        Task write = Check();
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.False(write.IsCompleted);
        _free = 2 * Reserve;
        await AdvanceUntilDoneAsync(write);
        await write;
        Assert.Empty(_alarms);
    }

    /// <summary>The log may have a small volume of its own, where a part of the store's reserve would never be free.</summary>
    [Fact]
    public void A_small_volume_for_the_log_is_measured_by_its_own_reserve()
    {
        var disk = new SimDisk { FreeIn = static directory => directory == "/log" ? Reserve / 8 : 2 * Reserve };
        var space = new DiskSpaceGuard(disk, [new DiskReserve("/data", Reserve), new DiskReserve("/log", Reserve / 16)], _time);
        var guard = new QuotaGuard(_backend, space, static () => 0, Quota, _alarms.Add, _time) { IsRoomComing = static () => true };
        Assert.True(guard.CheckPutAsync(new PutRequest(), new CallContext()).AsTask().IsCompletedSuccessfully);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task They_do_not_wait_for_ever_nor_when_nothing_comes_any_more(bool isComing)
    {
        (_free, _isRoomComing) = (Reserve, true);
        Task write = Check();
        _isRoomComing = isComing;
        Task refused = AssertRefusedAsync(write);
        await AdvanceUntilDoneAsync(refused);
        await refused;
        Assert.Single(_alarms);
        Assert.InRange(_time.GetElapsedTime(0), TimeSpan.Zero, isComing ? TimeSpan.FromSeconds(4) : TimeSpan.FromSeconds(1));
    }

    [Fact]
    public async Task Who_gives_up_does_not_wait()
    {
        (_free, _isRoomComing) = (Reserve, true);
        using var cancellation = new CancellationTokenSource();
        Task write = _guard.CheckLeaseGrantAsync(new CallContext { Cancellation = cancellation.Token }).AsTask();
        await cancellation.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => write);
        Assert.Empty(_alarms);
    }

    [Fact]
    public async Task Many_that_wait_ask_the_disk_as_one()
    {
        (_free, _isRoomComing) = (Reserve, true);
        Task[] writes = [.. Enumerable.Range(0, 100).Select(_ => Check())];
        _asked = 0;
        for (int i = 0; i < 10; i++)
        {
            await Deadline.UntilAsync(() => _time.ActiveTimers > 0, "a pause");
            _time.Advance(TimeSpan.FromMilliseconds(10));
        }
        Assert.InRange(_asked, 1, 30);
        _free = 2 * Reserve;
        await AdvanceUntilDoneAsync(Task.WhenAll(writes));
        await Task.WhenAll(writes);
        Assert.Empty(_alarms);
    }

    /// <summary>What was let through is proposed a moment later; until then it must count all the same.</summary>
    [Fact]
    public async Task They_do_not_all_pass_at_once_when_there_is_a_little_room()
    {
        const int Bytes = Reserve / 100;
        (_free, _isRoomComing) = (Reserve, true);
        var guard = new QuotaGuard(_backend, new DiskSpaceGuard(new SimDisk { FreeIn = _ => _free }, [new DiskReserve("/data", Reserve)], _time), static () => 0, -1, _alarms.Add, _time)
        {
            IsRoomComing = () => _isRoomComing,
        };
        var value = ByteString.CopyFrom(new byte[Bytes]);
        Task[] writes = [.. Enumerable.Range(0, 100).Select(_ => guard.CheckPutAsync(new PutRequest { Value = value }, new CallContext()).AsTask())];
        // A quarter of the reserve has to be left beside it: there is room for five, each of which is written twice.
        _free = Reserve + (Reserve / 4) + (11 * Bytes);
        _time.Advance(TimeSpan.FromMilliseconds(10));
        await Task.WhenAll(writes.Take(5)).WaitAsync(Deadline.Limit);
        await Deadline.UntilAsync(() => _time.ActiveTimers > 0, "the others to wait on");
        Assert.DoesNotContain(writes.Skip(5), static write => write.IsCompleted);
        // Who comes now does not overtake them.
        Task late = guard.CheckLeaseGrantAsync(new CallContext()).AsTask();
        Assert.False(late.IsCompleted);
        _free = 9 * Reserve;
        await AdvanceUntilDoneAsync(Task.WhenAll(writes.Append(late)));
        await Task.WhenAll(writes);
        Assert.Empty(_alarms);
    }

    private Task Check() => _guard.CheckPutAsync(new PutRequest(), new CallContext()).AsTask();

    private static async Task AssertRefusedAsync(Task write) =>
        Assert.Equal(EtcdError.NoSpace.Message, (await Assert.ThrowsAsync<EtcdException>(() => write)).Message);

    private async Task AdvanceUntilDoneAsync(Task task)
    {
        await Deadline.UntilAsync(
            () =>
            {
                if (!task.IsCompleted && _time.ActiveTimers > 0)
                    _time.Advance(TimeSpan.FromMilliseconds(10));
                return task.IsCompleted;
            },
            "the write");
    }

    private sealed class EmptyBackend : IBackend
    {
        public long SizeInBytes { get; set; }

        public long SizeInUseInBytes => SizeInBytes;

        public uint Put(Revision revision, bool tombstone, ReadOnlySpan<byte> keyValue) => throw new NotSupportedException();

        public bool TryRead(Revision revision, IBufferWriter<byte> destination, out RecordInfo info) => throw new NotSupportedException();

        public int ReadMany(ReadOnlySpan<Revision> revisions, IRecordTaker taker) => throw new NotSupportedException();

        public uint Release(Revision revision) => throw new NotSupportedException();
    }
}
