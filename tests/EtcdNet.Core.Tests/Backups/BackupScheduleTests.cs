using System.Security.Cryptography;
using EtcdNet.Core.Services;
using EtcdNet.Operations.Backups;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Records;
using EtcdNet.Testing;
using Google.Protobuf;
using Serilog.Core;

namespace EtcdNet.Core.Tests.Backups;

/// <summary>Tests the backup schedule with a small state machine, a simulated disk and a manual clock.</summary>
public sealed class BackupScheduleTests : IDisposable
{
    private const string Directory = "/backups";
    private const ulong Cluster = 0xc7;
    private static readonly TimeSpan s_hour = TimeSpan.FromHours(1);

    private readonly StateMachine.StateMachine _machine = new(new MemoryBackend(), minLeaseTtl: 1);
    private readonly SimDisk _disk = new();
    private readonly ManualTimeProvider _time = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly List<BackupResult> _results = [];
    private Task _running = Task.CompletedTask;
    private ulong _index;

    public BackupScheduleTests() => Put();

    public void Dispose()
    {
        _stop.Cancel();
        ((IAsyncResult)_running).AsyncWaitHandle.WaitOne();
        _stop.Dispose();
    }

    [Fact]
    public async Task One_at_once_and_then_one_each_interval()
    {
        Start(retention: 3);
        await ResultsAsync(1);
        for (int i = 2; i <= 5; i++)
        {
            Put();
            _time.Advance(s_hour);
            await ResultsAsync(i);
        }
        await Deadline.UntilAsync(() => Files().Length == 3, "old backups are removed");
        Assert.Equal(["m_19700101T020000Z_c7-3_4.db", "m_19700101T030000Z_c7-4_5.db", "m_19700101T040000Z_c7-5_6.db"], Files());
        Assert.All(_results, static result => Assert.Null(result.Error));
        Assert.Equal([2L, 3, 4, 5, 6], _results.Select(static result => result.Revision));
    }

    [Fact]
    public async Task A_file_is_a_snapshot_that_can_be_restored()
    {
        Start();
        await ResultsAsync(1);
        using IDiskFile file = _disk.Open($"{Directory}/{Assert.Single(Files())}", DiskOpenMode.Read);
        Assert.Equal(32, file.Length % 512);
        var reader = new EtcdDatabaseReader(new BoltDatabase(file));
        Assert.Equal(_index, reader.ReadState().Index);
        Assert.Equal(2, reader.CopyKeys(new MemoryBackend()));
    }

    [Fact]
    public async Task Backups_are_read_back_in_more_than_one_piece()
    {
        for (int i = 0; i < 5; i++)
            Put(bytes: 1_300_000);
        Start();
        await ResultsAsync(1);
        Assert.Equal((null, true), (_results[0].Error, _results[0].Bytes > 5 << 20));
    }

    [Fact]
    public async Task A_restart_goes_by_the_files_that_are_there()
    {
        Start();
        await ResultsAsync(1);
        await WaitsAsync();
        await _stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => _running);
        _time.Advance(s_hour / 2);
        using var again = new CancellationTokenSource();
        Start(stop: again);
        await WaitsAsync();
        Assert.Single(_results);
        _time.Advance(s_hour / 2);
        await ResultsAsync(2);
        await again.CancelAsync();
    }

    /// <summary>The interval exceeds the maximum duration of a timer.</summary>
    [Fact]
    public async Task An_interval_may_be_months()
    {
        TimeSpan interval = TimeSpan.FromDays(100);
        Start(interval: interval);
        await ResultsAsync(1);
        for (int day = 1; day < 100; day++)
        {
            _time.Advance(TimeSpan.FromDays(1));
            await WaitsAsync();
        }
        Assert.Single(_results);
        _time.Advance(TimeSpan.FromDays(1));
        await ResultsAsync(2);
    }

    [Fact]
    public async Task A_clock_that_was_set_back_makes_one_more_and_keeps_it()
    {
        Plant(new BackupOwner("m", Cluster).NewName(_time.GetUtcNow() + (100 * s_hour), 1, sequence: 1));
        Start(retention: 1);
        await ResultsAsync(1);
        Assert.Single(_results);
        Assert.Equal(["m_19700101T000000Z_c7-2_2.db"], Files());
    }

    [Fact]
    public async Task Backups_after_one_of_a_clock_that_was_ahead_stay()
    {
        Plant(new BackupOwner("m", Cluster).NewName(_time.GetUtcNow() + (3 * s_hour / 2), 1, sequence: 4));
        Start(retention: 2);
        await ResultsAsync(1);
        for (int i = 2; i <= 4; i++)
        {
            _time.Advance(s_hour);
            await ResultsAsync(i);
        }
        await Deadline.UntilAsync(() => Files().Length == 2, "old backups are removed");
        Assert.Equal(["m_19700101T020000Z_c7-7_2.db", "m_19700101T030000Z_c7-8_2.db"], Files());
    }

    [Fact]
    public async Task What_another_cluster_has_there_stays()
    {
        string[] others = ["m_19700101T000000Z_d8-1_9.db", "m_19700101T000000Z_d8-2_9.db.part"];
        foreach (string file in others)
            Plant(file);
        Plant("m_19700101T000000Z_c7-1_1.db.part");
        Start(retention: 1);
        await ResultsAsync(1);
        _time.Advance(s_hour);
        await ResultsAsync(2);
        Assert.Equal([.. others.Append("m_19700101T010000Z_c7-2_2.db").Order(StringComparer.Ordinal)], Files().Order(StringComparer.Ordinal));
    }

    [Theory]
    [InlineData("write")]
    [InlineData("fdatasync")]
    [InlineData("rename")]
    public async Task A_failure_is_told_tried_again_and_leaves_nothing(string operation)
    {
        _disk.BeforeChange = (what, path) =>
        {
            if (what == operation && path.StartsWith(Directory, StringComparison.Ordinal))
                throw new IOException("planted");
        };
        Start();
        await ResultsAsync(1);
        Assert.Contains("planted", _results[0].Error, StringComparison.Ordinal);
        await WaitsAsync();
        Assert.DoesNotContain(Files(), static file => file.EndsWith(".db", StringComparison.Ordinal));
        _disk.BeforeChange = null;
        _time.Advance(TimeSpan.FromSeconds(10));
        await ResultsAsync(2);
        Assert.Null(_results[1].Error);
        Assert.Single(Files());
    }

    [Theory]
    [InlineData(1_000, 1 << 30, "and 1000 are free; add space")]
    [InlineData(1 << 20, 1 << 30, null)]
    [InlineData(1 << 20, 1 << 20, "1310720 of them reserved for the member's data on the same volume")]
    [InlineData(2 << 20, 2 << 20, null)]
    public async Task A_directory_needs_space_for_the_file_and_on_a_shared_volume_for_the_member(
        long free, long freeForData, string? error)
    {
        _disk.FreeIn = directory => directory == Directory ? free : freeForData;
        Start(target: new DirectoryTarget(Directory, () => _disk)
            .Sparing(static () => [new DiskReserve("/data", 1 << 20)]));
        await ResultsAsync(1);
        Assert.Equal(error is null, _results[0].Error is null);
        Assert.Contains(error ?? "", _results[0].Error ?? "", StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_write_that_runs_out_of_space_is_recognized_and_leaves_no_partial_file()
    {
        var target = new DirectoryTarget(Directory, () =>
        {
            _disk.Kill(); // a new disk object, which has not failed yet
            return _disk;
        });
        IBackupFile file = await target.CreateAsync("a.db", 1, default);
        _disk.BeforeChange = static (what, path) =>
            throw new DiskFailedException(what, path, "No space left on device");
        await Assert.ThrowsAsync<DestinationFullException>(() => file.WriteAsync(new byte[1], default));
        await file.DisposeAsync();
        Assert.Empty(Files());
    }

    [Fact]
    public async Task What_reads_back_otherwise_does_not_stay()
    {
        var target = new FaultyTarget();
        target.Always(Fault.ReadCorrupts);
        Start(target: target);
        await ResultsAsync(1);
        Assert.EndsWith("its checksum does not match", _results[0].Error, StringComparison.Ordinal);
        Assert.Empty(target.Files);
    }

    /// <summary>Buckets often forbid deletion, so that a compromised member cannot delete its backups.</summary>
    [Fact]
    public async Task A_place_where_nothing_can_be_removed_has_good_backups_all_the_same()
    {
        _disk.BeforeChange = static (what, _) =>
        {
            if (what == "unlink")
                throw new IOException("planted");
        };
        Start(retention: 1);
        await ResultsAsync(1);
        for (int i = 2; i <= 3; i++)
        {
            _time.Advance(s_hour);
            await ResultsAsync(i);
        }
        Assert.Equal(3, Files().Length);
        Assert.All(_results, static result => Assert.Null(result.Error));
    }

    [Fact]
    public async Task A_directory_that_hangs_is_reported_as_a_failure_and_blocks_only_one_thread()
    {
        using var response = new ManualResetEventSlim();
        int calls = 0;
        var directory = new DirectoryTarget(Directory, () =>
        {
            Interlocked.Increment(ref calls);
            response.Wait();
            return _disk;
        });
        Start(target: new CancellableTarget(directory, _time));
        try
        {
            await Deadline.UntilAsync(() => Volatile.Read(ref calls) == 1, "the first call");
            await WaitsAsync();
            for (int attempt = 1; attempt <= 3; attempt++)
            {
                _time.Advance(CancellableTarget.CallLimit);
                await ResultsAsync(attempt);
                Assert.Equal("/backups has not responded for 10 minutes", _results[^1].Error);
            }
            Assert.Equal(1, calls);
        }
        finally
        {
            response.Set();
        }
    }

    private void Start(
        int retention = 0, IBackupTarget? target = null, CancellationTokenSource? stop = null,
        TimeSpan? interval = null)
    {
        target ??= new DirectoryTarget(Directory, () => _disk);
        var snapshots = new DatabaseSnapshots(
            _machine, static action => { action(); return true; }, new(), new ManualTimeProvider(), Logger.None);
        var plan = new BackupPlan("m", interval ?? s_hour, new BackupRetention(retention, default), [target]);
        var schedule = new BackupSchedule(plan, new BackupOwner("m", Cluster), target, null, _time, Logger.None)
        {
            Finished = result =>
            {
                lock (_results)
                    _results.Add(result);
            },
        };
        CancellationToken token = (stop ?? _stop).Token;
        _running = Task.Run(() => schedule.RunAsync(snapshots, token));
    }

    private async Task ResultsAsync(int count)
    {
        await Deadline.UntilAsync(
            () =>
            {
                lock (_results)
                    return _results.Count >= count;
            },
            $"{count} backups");
        await WaitsAsync();
    }

    /// <summary>Waits until the schedule is sleeping until the next backup.</summary>
    private Task WaitsAsync() => Deadline.UntilAsync(() => _time.ActiveTimers == 1, "the schedule to wait");

    private string[] Files() => [.. _disk.List(Directory)];

    private void Plant(object name)
    {
        _disk.CreateDirectoryDurably(Directory);
        _disk.Put($"{Directory}/{name}", [.. new byte[512], .. SHA256.HashData(new byte[512])]);
    }

    private void Put(int bytes = 5000) =>
        Assert.Null(_machine.Apply(++_index, 1, new InternalRaftRequest { Put = new PutRequest { Key = ByteString.CopyFromUtf8("k"), Value = ByteString.CopyFrom(new byte[bytes]) } }).Error);
}
