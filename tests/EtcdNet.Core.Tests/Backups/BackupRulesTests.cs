using System.Security.Cryptography;
using EtcdNet.Operations.Backups;
using EtcdNet.Raft;

namespace EtcdNet.Core.Tests.Backups;

public sealed class BackupRulesTests
{
    private static readonly DateTimeOffset s_now = new(2026, 12, 20, 3, 15, 7, 250, TimeSpan.Zero);

    [Theory]
    [InlineData("m1", "m1_20261220T031507Z_cdf818194e3a8c32-7_42.db")]
    [InlineData("db-1.example.com", "db-1.example.com_20261220T031507Z_cdf818194e3a8c32-7_42.db")]
    [InlineData("my member/ü", "my-member--_20261220T031507Z_cdf818194e3a8c32-7_42.db")]
    public void Names_tell_member_time_cluster_number_and_revision(string member, string file)
    {
        var owner = new BackupOwner(member, 0xcdf818194e3a8c32);
        BackupName name = owner.NewName(s_now, revision: 42, sequence: 7);
        Assert.Equal(file, name.ToString());
        Assert.Equal([name], owner.BackupsIn([file]));
        Assert.Equal(s_now.AddMilliseconds(-250), name.Time);
    }

    [Fact]
    public void Names_of_the_log_tell_chain_entries_time_and_the_last_backup()
    {
        var owner = new BackupOwner("m1", 0xc7);
        var piece = new ArchiveFileName(owner.NewName(s_now, revision: 42, sequence: 7), 3, 5, s_now.AddMilliseconds(-250), After: 8);
        Assert.Equal("m1_20261220T031507Z_c7-7_42.00000000000000000003-00000000000000000005_20261220T031507Z-8.log", piece.ToString());
        Assert.Equal([piece], owner.SegmentsIn([piece.ToString()]));
    }

    [Fact]
    public void Each_cluster_counts_its_own()
    {
        var owner = new BackupOwner("m", 1);
        BackupName own = owner.NewName(s_now, 43, 1), other = new BackupOwner("m", 2).NewName(s_now, 44, 9);
        string[] files = [own.ToString(), other.ToString(), "m2_20261220T031507Z_1-3_42.db"];
        Assert.Equal([own], owner.BackupsIn(files));
        Assert.Equal([2ul], owner.OthersIn(files));
        Assert.Equal(2, owner.NextSequence(files));
        Assert.Equal(6, owner.NextSequence([.. files, new ArchiveFileName(own, 3, 5, s_now, After: 5).ToString()]));
    }

    [Theory]
    [InlineData("m2_20261220T031507Z_c7-1_42.db")]
    [InlineData("m1_20261220T031507Z_c8-1_42.db")]
    [InlineData("m1_20261220T031507Z_0-1_42.db")]
    [InlineData("m1_20261220T031507Z_1_42.db")]
    [InlineData("m1_20261220T031507Z_42.db")]
    [InlineData("m1_20261220T031507Z_c7-1_42.db.part")]
    [InlineData("m1_20261320T031507Z_c7-1_42.db")]
    [InlineData("m1_20261220T031507Z_c7-1_99999999999999999999.db")]
    [InlineData("m1_20261220T031507Z_c7-99999999999999999999_42.db")]
    [InlineData("notes.txt")]
    public void Other_files_are_left_alone(string file) => Assert.Empty(new BackupOwner("m1", 0xc7).BackupsIn([file]));

    [Fact]
    public void What_was_made_last_is_the_newest_whatever_the_clock_said()
    {
        var owner = new BackupOwner("m", 1);
        BackupName[] backups = [owner.NewName(s_now.AddHours(1), 1, 1), owner.NewName(s_now.AddHours(-2), 2, 2), owner.NewName(s_now.AddHours(-4), 3, 3), owner.NewName(s_now.AddHours(-3), 3, 4)];
        Assert.Equal([backups[1], backups[0]], new BackupRetention(2, default).Surplus(backups, s_now, All));
    }

    [Theory]
    [InlineData(0, 0, "")]
    [InlineData(3, 0, "2 1")]
    [InlineData(1, 0, "4 3 2 1")]
    [InlineData(9, 0, "")]
    [InlineData(0, 45, "2 1")]
    [InlineData(0, 1, "4 3 2 1")] // the newest stays, however old
    public void Retention_counts_or_measures(int count, int hours, string surplus)
    {
        var owner = new BackupOwner("m", 1);
        BackupName[] backups = [.. new[] { 3, 1, 5, 2, 4 }.Select(day => owner.NewName(s_now.AddHours(10 * (day - 7)), revision: day, sequence: day))];
        var retention = new BackupRetention(count, TimeSpan.FromHours(hours));
        Assert.Equal(
            surplus, string.Join(' ', retention.Surplus(backups, s_now, All).Select(static backup => backup.Revision)));
    }

    /// <summary>
    /// A member that lost its data bootstraps again with the same cluster ID. Its empty backups must not evict the last
    /// backup that has the data.
    /// </summary>
    [Theory]
    [InlineData(1, 0)]
    [InlineData(0, 1)]
    public void The_last_backup_before_revisions_began_anew_stays(int count, int hours)
    {
        var owner = new BackupOwner("m", 1);
        long[] revisions = [70, 80, 90, 1, 2, 3];
        BackupName[] backups = [.. revisions.Select((revision, i) => owner.NewName(s_now.AddHours(10 * (i - 7)), revision, sequence: i + 1))];
        var retention = new BackupRetention(count, TimeSpan.FromHours(hours));
        Assert.Equal([2L, 1, 80, 70], retention.Surplus(backups, s_now, All).Select(static backup => backup.Revision));
        Assert.Contains(backups[2],
            retention.Surplus([.. backups, owner.NewName(s_now, revision: 90, sequence: 7)], s_now, All));
    }

    [Fact]
    public void A_backup_goes_on_with_its_own_chain()
    {
        // A cluster with the same name was restored in between, and its entry indexes started over.
        BackupName first = Backup(1), second = Backup(2), third = Backup(3);
        string[] files =
            [$"{Piece(first, 1, 5)}", $"{Piece(first, 6, 9)}", $"{Piece(third, 4, 8)}", $"{first}", "another.log"];
        Assert.Equal([6ul, 1], ArchiveFileName.Behind(first, files).Reverse().Select(static piece => piece.First));
        Assert.Equal([1ul, 6], ArchiveFileName.Behind(second, files).Select(static piece => piece.First));
        Assert.Equal([4ul], ArchiveFileName.Behind(third, files).Select(static piece => piece.First));
        Assert.Empty(ArchiveFileName.Behind(first with { Member = "other" }, files));

        static BackupName Backup(int number) => new BackupOwner("m.1_x", 0xc7)
            .NewName(DateTimeOffset.UnixEpoch.AddMinutes(10 * number), revision: number, sequence: number);
        static ArchiveFileName Piece(BackupName chain, ulong from, ulong to) =>
            new(chain, from, to, chain.Time.AddSeconds(10), chain.Sequence);
    }

    [Fact]
    public void A_damaged_piece_is_refused()
    {
        byte[] piece = LogArchiveSegment.Write([new Entry(EntryType.Normal, 1, 2, "one"u8.ToArray())]);
        Assert.Equal("one"u8.ToArray(), Assert.Single(LogArchiveSegment.Read(piece)).Data.ToArray());
        for (int i = 0; i < piece.Length; i++)
        {
            byte[] wrong = [.. piece];
            wrong[i] ^= 1;
            Assert.Throws<InvalidDataException>(() => LogArchiveSegment.Read(wrong));
        }
        Assert.Throws<InvalidDataException>(() => LogArchiveSegment.Read(piece.AsMemory(0, 20)));
    }

    [Theory]
    [InlineData("05")]
    [InlineData("0110")]
    [InlineData("022201")]
    [InlineData("0100")]
    public void A_malformed_entry_is_refused_despite_its_checksum(string hex)
    {
        byte[] content = Convert.FromHexString(hex), piece = [.. content, .. SHA256.HashData(content)];
        Assert.Throws<InvalidDataException>(() => LogArchiveSegment.Read(piece));
    }

    [Fact]
    public void A_log_file_continues_only_backups_that_began_before_it_on_its_chain()
    {
        BackupName first = new BackupOwner("m", 1).NewName(s_now, revision: 1, sequence: 2);
        BackupName later = first with { Time = first.Time.AddMinutes(5), Sequence = 3 };
        var file = new ArchiveFileName(first, 1, 1, first.Time, After: 2);
        Assert.True(file.IsOf(later, 1));
        // Either the sequence number or the time is enough to show that the backup is newer than the file.
        Assert.All(
            [later, later with { Sequence = 2 }, later with { Time = first.Time }],
            backup => Assert.False(file.IsOf(backup, 0)));
        Assert.Equal([false, true, false], new[] { first with { Sequence = 1 }, first, later }.Select(file.IsNeededBy));
    }

    private static bool All(BackupName _) => true;
}
