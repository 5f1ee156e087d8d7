using System.Buffers;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Capacity;
using EtcdNet.Core.Services;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Disk;
using EtcdNet.Testing;
using Google.Protobuf;
using Serilog.Core;

namespace EtcdNet.Core.Tests.Durability;

/// <summary>Tests when a write that lacks space is rejected and when it waits.</summary>
public sealed class QuotaGuardTests
{
    private const int Reserve = 1 << 20;
    private const long Quota = 1000;

    private readonly ManualTimeProvider _time = new();
    private readonly List<string> _alarms = [];
    private readonly EmptyBackend _backend = new();
    private readonly QuotaGuard _guard;
    private long _free = 2 * Reserve;
    private long _pendingBytes;
    private int _asked;
    private bool _isRoomComing;
    private bool _isCompacting;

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
        _guard = NewGuard(new DiskSpaceGuard(disk, [new DiskReserve("/data", Reserve)], _time), Quota);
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
        (_isRoomComing, _backend.SizeInUseInBytes) = (true, Quota);
        Exception? refusal = Record.Exception(() => { Check(); });
        Assert.Equal(EtcdError.NoSpace.Message, Assert.IsType<EtcdException>(refusal).Message);
        Assert.Equal("the store takes 1000 bytes of a quota of 1000", Assert.Single(_alarms));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Above_the_quota_writes_wait_for_a_pending_compaction(bool freesEnough)
    {
        // The write costs 256 bytes.
        (_isCompacting, _backend.SizeInUseInBytes) = (true, 800);
        Assert.True(Check().IsCompletedSuccessfully);
        _backend.SizeInUseInBytes = 1100;
        _guard.CheckGrowth(0);
        Task write = Check();
        Assert.False(write.IsCompleted);
        Assert.Empty(_alarms);

        (_backend.SizeInUseInBytes, _isCompacting) = (freesEnough ? 700 : 800, false);
        await AdvanceUntilDoneAsync(write);

        await (freesEnough ? write : AssertRefusedAsync(write));
        Assert.Equal(freesEnough ? 0 : 1, _alarms.Count);
    }

    [Fact]
    public void Growth_through_other_members_is_limited_during_a_compaction_too()
    {
        (_isCompacting, _backend.SizeInUseInBytes) = (true, 1126);
        _guard.CheckGrowth(0);
        Assert.Single(_alarms);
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

    /// <summary>
    /// The WAL may have its own small volume, on which even a fraction of the store's reserve is never free.
    /// </summary>
    [Fact]
    public void A_small_volume_for_the_log_is_measured_by_its_own_reserve()
    {
        var disk = new SimDisk { FreeIn = static directory => directory == "/log" ? Reserve / 8 : 2 * Reserve };
        var space = new DiskSpaceGuard(disk, [new DiskReserve("/data", Reserve), new DiskReserve("/log", Reserve / 16)], _time);
        QuotaGuard guard = NewGuard(space, Quota);
        _isRoomComing = true;
        Assert.True(guard.CheckPutAsync(new PutRequest(), new CallContext()).AsTask().IsCompletedSuccessfully);
    }

    [Fact]
    public async Task A_waiting_write_is_rejected_as_soon_as_no_more_space_is_being_released()
    {
        (_free, _isRoomComing) = (Reserve, true);
        Task write = Check();
        _isRoomComing = false;
        await AdvanceUntilDoneAsync(write);
        await AssertRefusedAsync(write);
        Assert.Single(_alarms);
        Assert.InRange(_time.GetElapsedTime(0), TimeSpan.Zero, TimeSpan.FromSeconds(1));
    }

    [Fact]
    public async Task A_slow_checkpoint_causes_a_retryable_error_and_no_alarm()
    {
        (_free, _isRoomComing) = (Reserve, true);
        Task write = Check();
        await AdvanceUntilDoneAsync(write);
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => write);
        Assert.Equal(EtcdError.RequestTooManyRequests.Message, error.Message);
        Assert.Empty(_alarms);
        Assert.InRange(_time.GetElapsedTime(0), TimeSpan.FromSeconds(3), TimeSpan.FromSeconds(4));
    }

    [Fact]
    public async Task Pending_writes_delay_other_writes_but_raise_no_alarm()
    {
        _pendingBytes = Reserve;
        _guard.CheckGrowth(unappliedBytes: 0);
        Task write = Check();
        Assert.False(write.IsCompleted);
        _pendingBytes = 0;
        await AdvanceUntilDoneAsync(write);
        await write;
        Assert.Empty(_alarms);
    }

    [Fact]
    public void Entries_that_the_store_has_no_space_for_raise_the_alarm()
    {
        _guard.CheckGrowth(unappliedBytes: Reserve + 1);
        Assert.Single(_alarms);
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

    /// <summary>An admitted write is proposed a moment later, but must count against free space immediately.</summary>
    [Fact]
    public async Task They_do_not_all_pass_at_once_when_there_is_a_little_room()
    {
        const int Bytes = Reserve / 100;
        (_free, _isRoomComing) = (Reserve, true);
        var disk = new SimDisk { FreeIn = _ => _free };
        QuotaGuard guard = NewGuard(new DiskSpaceGuard(disk, [new DiskReserve("/data", Reserve)], _time), quota: -1);
        var value = ByteString.CopyFrom(new byte[Bytes]);
        Task[] writes = [.. Enumerable.Range(0, 100).Select(_ => guard.CheckPutAsync(new PutRequest { Value = value }, new CallContext()).AsTask())];
        // An extra quarter of the reserve must stay free. That leaves space for five writes, each stored twice.
        _free = Reserve + (Reserve / 4) + (11 * Bytes);
        _time.Advance(TimeSpan.FromMilliseconds(10));
        await Task.WhenAll(writes.Take(5)).WaitAsync(Deadline.Limit);
        await Deadline.UntilAsync(() => _time.ActiveTimers > 0, "the others to wait on");
        Assert.DoesNotContain(writes.Skip(5), static write => write.IsCompleted);
        // A new request must not overtake the waiting writes.
        Task late = guard.CheckLeaseGrantAsync(new CallContext()).AsTask();
        Assert.False(late.IsCompleted);
        _free = 9 * Reserve;
        await AdvanceUntilDoneAsync(Task.WhenAll(writes.Append(late)));
        await Task.WhenAll(writes);
        Assert.Empty(_alarms);
    }

    private QuotaGuard NewGuard(DiskSpaceGuard space, long quota)
    {
        var size = new StoreQuota(new StateMachine.StateMachine(_backend, minLeaseTtl: 2), quota);
        var memory = new MemoryQuota(static () => default, bytes: () => -1, Logger.None);
        return new QuotaGuard(size, memory, space, () => _pendingBytes, _alarms.Add, _time)
        {
            IsReclaimPending = () => _isRoomComing,
            IsCompacting = () => _isCompacting,
        };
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
        // Dead space does not count against the quota.
        public long SizeInBytes => SizeInUseInBytes + (10 * Quota);

        public long SizeInUseInBytes { get; set; }

        public RecordInfo Put(Revision revision, bool tombstone, ReadOnlySpan<byte> keyValue) =>
            throw new NotSupportedException();

        public bool TryRead(in RecordLocation record, IBufferWriter<byte> destination, out RecordInfo info) =>
            throw new NotSupportedException();

        public int ReadMany(ReadOnlySpan<RecordLocation> records, IRecordVisitor taker) =>
            throw new NotSupportedException();

        public void Release(in RecordLocation record) => throw new NotSupportedException();
    }
}
