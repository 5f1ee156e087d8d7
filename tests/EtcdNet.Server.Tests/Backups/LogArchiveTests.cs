using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.Server.Backups;
using EtcdNet.Server.Consensus;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Records;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;
using Google.Protobuf;
using Serilog;
using Serilog.Core;
using Serilog.Events;

namespace EtcdNet.Server.Tests.Backups;

/// <summary>A log of puts that is copied, and a state that is made again from the copies.</summary>
public sealed class LogArchiveTests : IDisposable
{
    private const string Directory = "/backups";
    private static readonly BackupOwner s_owner = new("m", 0xc7);
    private readonly SimDisk _disk = new();
    private readonly DirectoryTarget _target;
    private readonly EntryLog _entries = new(default, new ConfState(), default, []);
    private readonly EntryHolds _holds = new();
    private readonly ManualTimeProvider _time = new();
    private readonly ConsensusState _state = new(1, 7);
    private readonly StateMachine.StateMachine _machine = NewMachine();
    private readonly BackupName _backup = s_owner.NewName(DateTimeOffset.UnixEpoch, revision: 1, sequence: 1);

    public LogArchiveTests() => _target = new DirectoryTarget(Directory, () => _disk);

    public void Dispose() => _target.Dispose();

    [Fact]
    public async Task Any_revision_can_be_reached_again()
    {
        LogArchive archive = NewArchive();
        Begin(archive, _backup, 0);
        for (int round = 0; round < 5; round++)
        {
            for (int i = 0; i < 20; i++)
                Put($"k{i % 7}", bytes: 100);
            await archive.CopyAsync(all: true, default);
        }
        Assert.Equal(5, _disk.List(Directory).Count);
        Entry[] copied = Copied();
        Assert.Equal(100, copied.Length);
        foreach (long revision in new long[] { 2, 37, 100, 101 })
        {
            StateMachine.StateMachine machine = NewMachine();
            Assert.True(new LogReplay(machine).TryReach(revision, copied));
            Assert.Equal(_machine.Store.Hash(revision).Hash, machine.Store.Hash(0).Hash);
        }
        Assert.False(new LogReplay(NewMachine()).TryReach(102, copied));
        Assert.Equal("entry 1 of the log is missing: the next one is 6", Assert.Throws<InvalidDataException>(() => new LogReplay(NewMachine()).TryReach(9, copied[5..])).Message);
    }

    [Fact]
    public async Task Large_entries_make_more_than_one_piece()
    {
        LogArchive archive = NewArchive();
        Begin(archive, _backup, 0);
        for (int i = 0; i < 12; i++)
            Put("k", bytes: 1_500_000);
        await archive.CopyAsync(all: true, default);
        Assert.Equal(3, _disk.List(Directory).Count);
        Assert.Equal(12, Copied().Length);
    }

    [Fact]
    public async Task Entries_wait_for_it_as_long_as_there_is_room()
    {
        LogArchive archive = NewArchive();
        var trimmer = new EntryTrimmer(_entries, _state, catchUpEntries: 1, slack: 1, catchUpBytes: 10_000, _holds);
        await archive.ResumeAsync(default);
        Begin(archive, _backup, 0);
        for (int i = 0; i < 50; i++)
            Put("k", bytes: 100);
        trimmer.Trim();
        Assert.Equal(1ul, _entries.FirstIndex);
        await archive.CopyAsync(all: true, default);
        trimmer.Trim();
        Assert.NotEqual(1ul, _entries.FirstIndex);
        for (int i = 0; i < 50; i++)
            Put("k", bytes: 1000);
        trimmer.Trim();
        Assert.False(archive.NeedsBackup);
        await archive.CopyAsync(all: true, default);
        Assert.True(archive.NeedsBackup);
        BackupName next = _backup with { Sequence = 2, Revision = 90 };
        Begin(archive, next, 99);
        Put("k", bytes: 10);
        await archive.CopyAsync(all: true, default);
        Assert.Equal([(_backup, 1ul, 50ul), (next, 100ul, 101ul)], Names().Select(static name => (name.Chain, name.First, name.Last)));
    }

    [Fact]
    public void Small_entries_do_not_wait_beyond_the_room_that_they_take()
    {
        Begin(NewArchive(), _backup, 0);
        var trimmer = new EntryTrimmer(_entries, _state, catchUpEntries: 1, slack: 1, catchUpBytes: 10_000, _holds);
        for (int i = 0; i < 150; i++)
            Put("k", bytes: 1);
        Assert.True(_entries.Bytes < 10_000);
        trimmer.Trim();
        Assert.NotEqual(1ul, _entries.FirstIndex);
    }

    [Fact]
    public async Task A_restart_goes_on_in_its_own_log_only()
    {
        LogArchive archive = NewArchive();
        Begin(archive, _backup, 0);
        Put("k", bytes: 10);
        await archive.CopyAsync(all: true, default);
        _disk.Open($"{Directory}/{_backup}", DiskOpenMode.Create).Dispose();
        Put("k", bytes: 11);

        LogArchive again = NewArchive();
        await again.ResumeAsync(default);
        await again.CopyAsync(all: true, default);
        Assert.Equal([(1ul, 1ul), (2ul, 2ul)], Names().Select(static name => (name.First, name.Last)));

        // The same indexes in the log of another cluster.
        var other = new EntryLog(default, new ConfState(), default, [new Entry(EntryType.Normal, 1, 1, "other"u8.ToArray()), new Entry(EntryType.Normal, 1, 2, "other"u8.ToArray())]);
        var lines = new Lines();
        using Logger log = new LoggerConfiguration().WriteTo.Sink(lines).CreateLogger();
        var stranger = new LogArchive(s_owner, _target, other, _holds, _state, TimeProvider.System, log);
        await stranger.ResumeAsync(default);
        Assert.True(stranger.NeedsBackup);
        Assert.Contains("from entry 3 on revisions can be restored again after the next backup", Assert.Single(lines), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_restart_asks_for_a_backup_when_that_of_the_chain_was_never_finished()
    {
        LogArchive archive = NewArchive();
        Begin(archive, _backup with { Sequence = 2 }, 0);
        Put("k", bytes: 10);
        await archive.CopyAsync(all: true, default);
        _disk.Open($"{Directory}/{_backup}", DiskOpenMode.Create).Dispose();
        LogArchive again = NewArchive();
        await again.ResumeAsync(default);
        Assert.True(again.NeedsBackup);
    }

    [Fact]
    public async Task What_was_copied_before_a_backup_does_not_go_on_from_it()
    {
        LogArchive archive = NewArchive();
        Begin(archive, _backup, 0);
        Put("k", bytes: 10);
        await archive.CopyAsync(all: true, default);
        BackupName later = _backup with { Time = _time.GetUtcNow().AddMinutes(5), Sequence = 2 };
        LogName piece = Assert.Single(Names());
        Assert.True(piece.IsOf(later, 1));
        // Number and time each tell it.
        Assert.All([later, later with { Sequence = 1 }, later with { Time = _backup.Time }], backup => Assert.False(piece.IsOf(backup, 0)));
        // Also with a clock that was set back since.
        Begin(archive, later, 1);
        Put("k", bytes: 10);
        await archive.CopyAsync(all: true, default);
        Assert.All(Names(), name => Assert.True(name.IsOf(later, 1)));
    }

    [Fact]
    public void Entries_of_another_term_than_the_state_are_refused()
    {
        Put("k", bytes: 10);
        Entry[] entries = [.. _entries.Entries(1, 2, ulong.MaxValue).Select(static entry => entry with { Term = 2 })];
        Assert.Contains("another cluster", Assert.Throws<InvalidDataException>(() => new LogReplay(_machine).TryReach(9, entries)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Pieces_go_when_no_backup_needs_them()
    {
        LogArchive archive = NewArchive();
        var backups = new List<BackupName>();
        for (int i = 0; i < 5; i++)
        {
            backups.Add(Begin(archive, sequence: i + 1, _time.GetUtcNow(), index: (ulong)i));
            await CopyOneAsync(archive);
            _time.Advance(TimeSpan.FromMinutes(1));
        }
        Assert.Equal(5, LogName.Behind(backups[3], _disk.List(Directory)).Count);
        await archive.PruneAsync(_disk.List(Directory), [backups[3]], default);
        Assert.Equal([4ul, 5], Names().Select(static name => name.First));
    }

    /// <summary>The last backup of a cluster that was founded anew stays for long, and with it only the log that goes on from it.</summary>
    [Fact]
    public async Task A_backup_that_stays_keeps_no_log_of_others()
    {
        BackupName lost = s_owner.NewName(_time.GetUtcNow(), revision: 90, sequence: 1);
        BackupName[] anew = [.. Enumerable.Range(2, 3).Select(i => s_owner.NewName(_time.GetUtcNow(), i, i))];
        LogName behind = new(lost, 91, 95, lost.Time, After: 1);
        foreach (LogName piece in new[] { behind, new(anew[0], 1, 5, lost.Time, After: 2), new(anew[0], 6, 9, lost.Time, After: 4) })
            _disk.Replace($"{Directory}/{piece}", []);
        await NewArchive().PruneAsync(_disk.List(Directory), [lost, anew[2]], default);
        Assert.Equal([91ul, 6], Names().OrderBy(static name => name.After).Select(static name => name.First));
    }

    [Fact]
    public void A_backup_goes_on_with_its_own_chain()
    {
        // A cluster of the same name was restored in between, and counts its entries anew.
        BackupName first = Backup(1), second = Backup(2), third = Backup(3);
        string[] files = [.. new[] { Piece(first, 1, 5), Piece(first, 6, 9), Piece(third, 4, 8) }.Select(static piece => piece.ToString()), first.ToString(), "another.log"];
        Assert.Equal([6ul, 1], LogName.Behind(first, files).Reverse().Select(static piece => piece.First));
        Assert.Equal([1ul, 6], LogName.Behind(second, files).Select(static piece => piece.First));
        Assert.Equal([4ul], LogName.Behind(third, files).Select(static piece => piece.First));
        Assert.Empty(LogName.Behind(first with { Member = "other" }, files));

        static BackupName Backup(int number) => new BackupOwner("m.1_x", 0xc7).NewName(DateTimeOffset.UnixEpoch.AddMinutes(10 * number), revision: number, sequence: number);
        static LogName Piece(BackupName chain, ulong from, ulong to) => new(chain, from, to, chain.Time.AddSeconds(10), chain.Sequence);
    }

    [Fact]
    public async Task The_order_of_backups_counts_and_not_the_clock()
    {
        _time.Advance(TimeSpan.FromDays(1));
        LogArchive archive = NewArchive();
        BackupName ahead = Begin(archive, sequence: 1, _time.GetUtcNow().AddHours(5), index: 0);
        await CopyOneAsync(archive);
        BackupName second = Begin(archive, sequence: 2, _time.GetUtcNow(), index: 1);
        await CopyOneAsync(archive);
        BackupName third = Begin(archive, sequence: 3, _time.GetUtcNow().AddHours(-5), index: 2);
        await CopyOneAsync(archive);
        Assert.All(new[] { ahead, second, third }, backup => Assert.Equal([1ul, 2, 3], LogName.Behind(backup, _disk.List(Directory)).Select(static piece => piece.First)));
        LogName[] pieces = [.. Names()];
        Assert.Equal([false, true, true], pieces.Select(piece => piece.IsOf(second, 0)));
        Assert.True(pieces[0].IsOf(second, 1));
        await archive.PruneAsync(_disk.List(Directory), [second], default);
        Assert.Equal([2ul, 3], Names().Select(static name => name.First));

        // One that was made when nothing was written any more.
        BackupName farAhead = s_owner.NewName(_time.GetUtcNow().AddHours(50), 4, sequence: 3), last = third with { Sequence = 4 };
        _disk.Open($"{Directory}/{farAhead}", DiskOpenMode.Create).Dispose();
        _disk.Open($"{Directory}/{last}", DiskOpenMode.Create).Dispose();
        LogArchive again = NewArchive();
        await again.ResumeAsync(default);
        Put("k", bytes: 10);
        await again.CopyAsync(all: true, default);
        Assert.Equal([(ahead, 2L), (ahead, 3), (ahead, 4)], Names().Select(static name => (name.Chain, name.After)));
        Assert.All(new[] { farAhead, last }, backup => Assert.True(Names().Last().IsOf(backup, 3)));
    }

    [Fact]
    public async Task Another_cluster_has_a_log_of_its_own()
    {
        var other = new BackupOwner("m", 0xd8);
        LogArchive[] archives = [NewArchive(), new(other, _target, _entries, _holds, _state, _time, Logger.None)];
        BackupName own = Begin(archives[0], sequence: 1, _time.GetUtcNow(), index: 0);
        BackupName later = other.NewName(_time.GetUtcNow().AddMinutes(1), revision: 1, sequence: 2);
        Begin(archives[1], later, 0);
        await CopyOneAsync(archives);
        Assert.Equal([own, later], Names().Select(static name => name.Chain));
        Assert.All(new[] { own, later }, backup => Assert.Equal(backup, Assert.Single(LogName.Behind(backup, _disk.List(Directory))).Chain));
        await archives[0].PruneAsync(_disk.List(Directory), [own with { Sequence = 9 }], default);
        Assert.Equal(later, Assert.Single(Names()).Chain);
        LogArchive again = NewArchive();
        await again.ResumeAsync(default);
        Assert.True(again.NeedsBackup);
    }

    [Fact]
    public async Task The_time_up_to_which_revisions_can_be_restored_waits_for_a_whole_backup()
    {
        var told = new List<DateTimeOffset>();
        LogArchive archive = NewArchive();
        archive.Copied = told.Add;
        BackupName failed = Begin(archive, sequence: 1, _time.GetUtcNow(), index: 0);
        await CopyOneAsync(archive);
        Assert.Empty(told);
        BackupName whole = Begin(archive, sequence: 2, _time.GetUtcNow(), index: 1);
        archive.Confirm(whole);
        await CopyOneAsync(archive);
        Assert.Equal([_time.GetUtcNow()], told);
        Assert.Equal(failed, Names().Last().Chain);
    }

    [Fact]
    public void A_damaged_piece_is_refused()
    {
        byte[] piece = LogPiece.Write([new Entry(EntryType.Normal, 1, 2, "one"u8.ToArray())]);
        Assert.Equal("one"u8.ToArray(), Assert.Single(LogPiece.Read(piece)).Data.ToArray());
        for (int i = 0; i < piece.Length; i++)
        {
            byte[] wrong = [.. piece];
            wrong[i] ^= 1;
            Assert.Throws<InvalidDataException>(() => LogPiece.Read(wrong));
        }
        Assert.Throws<InvalidDataException>(() => LogPiece.Read(piece.AsMemory(0, 20)));
    }

    private static BackupName Begin(LogArchive archive, long sequence, DateTimeOffset moment, ulong index)
    {
        BackupName backup = s_owner.NewName(moment, (long)index + 1, sequence);
        Begin(archive, backup, index);
        return backup;
    }

    private static void Begin(LogArchive archive, BackupName backup, ulong index)
    {
        archive.Announce(backup.Sequence);
        archive.Begin(backup, index);
    }

    private async Task CopyOneAsync(params LogArchive[] archives)
    {
        Put("k", bytes: 10);
        foreach (LogArchive archive in archives)
            await archive.CopyAsync(all: true, default);
    }

    private static StateMachine.StateMachine NewMachine() => new(new MemoryBackend(), minLeaseTtl: 1);

    /// <summary>All entries in the files, as a restore reads them.</summary>
    private Entry[] Copied() =>
        [.. Names().SelectMany(file => LogPiece.Read(_disk.ReadAll($"{Directory}/{file}", 64 << 20)))];

    private LogArchive NewArchive() => new(s_owner, _target, _entries, _holds, _state, _time, Logger.None);

    private IEnumerable<LogName> Names() => _disk.List(Directory).Select(LogName.Parse).OfType<LogName>();

    private void Put(string key, int bytes)
    {
        var request = new InternalRaftRequest { Header = new RequestHeader { ID = _entries.LastIndex + 1000 }, Put = new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFrom(new byte[bytes]) } };
        var entry = new Entry(EntryType.Normal, 1, _entries.LastIndex + 1, request.ToByteArray());
        _entries.Append([entry]);
        Assert.Null(_machine.Apply(entry.Index, entry.Term, request).Error);
        _state.PublishApplied(entry.Index, entry.Term);
        _state.PublishReported(entry.Index);
    }

    private sealed class Lines : List<string>, ILogEventSink
    {
        public void Emit(LogEvent logEvent) => Add(logEvent.RenderMessage());
    }
}
