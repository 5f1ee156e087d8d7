using System.Text.RegularExpressions;
using EtcdNet.Operations.Backups;
using EtcdNet.Testing;

namespace EtcdNet.Core.Tests.Backups;

/// <summary>Tests how the IDs in file names separate histories, and the revision bump that they call for.</summary>
public sealed partial class BackupHistoryTests
{
    [Fact]
    public void Names_with_a_history_are_parsed_back_and_are_valid_in_the_released_version()
    {
        int seed = TestSeed.Next();
        var random = new Random(seed);
        string[] parts = ["m", ".", ".h", "_", "-", "0123456789abcdef", ".h0123456789abcdef", ".h0000000000000000"];
        for (int i = 0; i < 500; i++)
        {
            var owner = new BackupOwner(string.Concat(random.GetItems(parts, random.Next(1, 4))), 0xc7)
            {
                History = random.Next(3) == 0 ? 0 : (ulong)random.NextInt64() >> random.Next(63),
            };
            BackupName name = owner.NewName(DateTimeOffset.UnixEpoch, revision: 5, sequence: 2);
            var log = new ArchiveFileName(name, 1, 2, name.Time, After: 2);
            Assert.True(
                owner.BackupsIn([$"{name}"]).Contains(name) && owner.SegmentsIn([$"{log}"]).Contains(log)
                    && ReleasedName().IsMatch($"{name}"),
                $"seed {seed}: {name}");
        }
    }

    [Fact]
    public void The_latest_state_needs_a_selection_even_if_the_revision_never_decreases()
    {
        IReadOnlyList<BackupHistory> histories = In(Backup(0, 0, 5), Backup(0xb, 10, 5), Backup(0xa, 20, 9));
        Assert.Equal([0ul, 0xb, 0xa], histories.Select(static history => history.Id));
        string error = Assert.Throws<InvalidDataException>(() => new RestoreTarget().SelectFrom(histories)).Message;
        Assert.Matches("--history 1: .*m\n.*--history 0{15}b: .*m\n.*--history 0{15}a: .*began last", error);
        Assert.Equal(2, new RestoreTarget { HistoryId = 0xb }.SelectFrom(histories).Number);
        Assert.Equal(0xbul, new RestoreTarget { History = 2 }.SelectFrom(histories).Id);
    }

    [Fact]
    public void Histories_that_run_at_the_same_time_stay_whole()
    {
        IReadOnlyList<BackupHistory> histories =
            In(Backup(1, 0, 50), Backup(2, 10, 5), Backup(1, 20, 60), Backup(2, 30, 6));
        Assert.Equal([2, 2], histories.Select(static history => history.Sources.Count));
    }

    [Fact]
    public void Backups_after_a_rollback_do_not_continue_the_history_before_the_restore() => Assert.Equal(
        [2, 1, 1],
        In(Backup(0, 0, 5), Backup(0, 5, 6), Backup(1, 10, 7), Backup(0, 20, 8)).Select(each => each.Sources.Count));

    [Fact]
    public void A_decrease_within_one_ID_starts_a_history_that_only_its_number_selects()
    {
        IReadOnlyList<BackupHistory> histories = In(Backup(1, 0, 50), Backup(1, 10, 5));
        Assert.Equal(["1", "2"], histories.Select(history => history.SelectorAmong(histories)));
    }

    [Theory]
    [InlineData(1_000_000_003, 1_000_000_000, true)]
    [InlineData(1_000_000_900, 1_000_000_000, true)] // Above the files, but not above the writes that followed them.
    [InlineData(3_000_000_000, 2_999_999_997, false)]
    [InlineData(3, 0, true)]
    [InlineData(1_000_000_005, 0, false)]
    public void A_bump_must_stay_clear_of_all_histories(long revision, long bump, bool isReused)
    {
        var location = new RevisionBump(In(Backup(0, 0, 6), Backup(1, 10, 1_000_000_005)));
        Assert.Equal(3_000_000_000, location.SafeRevision);
        Assert.Equal(isReused ? 1_000_000_005 : 0, location.FindReuse(revision, bump));
    }

    [Fact]
    public void The_archived_log_counts_toward_the_highest_revision()
    {
        BackupName backup = Backup(1, 0, 10);
        var log = new ArchiveFileName(backup, 5_000_000_001, 6_000_000_000, backup.Time, backup.Sequence);
        Assert.Equal(3_000_000_000, new RevisionBump(In(backup, log)).SafeRevision);
        Assert.Equal(0, new RevisionBump(In(backup)).FindReuse(1_000_000_003, 1_000_000_000));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Members_agree_on_one_restore_and_stay_above_the_earlier_ones(bool isFile)
    {
        int seed = TestSeed.Next();
        var random = new Random(seed);
        string[] members = ["a", "b", "c"];
        long saved = random.NextInt64(1, 3_000_000_000), seen = saved;
        List<object> files = [.. members.Select(member => Backup(1, 0, saved) with { Member = member })];
        for (int restore = 2; restore < 20; restore++)
        {
            random.Shuffle(members);
            long first = Choose(members[0]);
            Assert.True(first > seen + 400_000_000, $"seed {seed}");
            foreach (string member in members)
            {
                Assert.True(first == Choose(member), $"seed {seed}");
                seen = first + random.Next(100_000_000);
                files.Add(Backup((ulong)restore, 10 * restore, seen) with { Member = member });
            }
        }

        long Choose(string member) =>
            new RevisionBump(In([.. files])).ForRestore(saved, [.. members.Where(peer => peer != member)], isFile);
    }

    [Fact]
    public void A_member_without_backups_does_not_take_an_earlier_restore_from_a_destination_for_its_own()
    {
        var seen = new RevisionBump(In(Backup(1, 0, 6), Backup(2, 10, 2_000_000_000)));
        Assert.Equal(4_000_000_000, seen.ForRestore(6, ["m"], isFile: false));
    }

    private static BackupName Backup(ulong history, int minute, long revision) =>
        new("m", DateTimeOffset.UnixEpoch.AddMinutes(minute), 0xc7, minute + 1, revision) { History = history };

    private static IReadOnlyList<BackupHistory> In(params object[] files) =>
        BackupHistory.In([.. files.Select(static file => $"{file}")]);

    [GeneratedRegex(@"^[A-Za-z0-9.-]+_[0-9]{8}T[0-9]{6}Z_[1-9a-f][0-9a-f]{0,15}-[0-9]+_[0-9]+\.db$")]
    private static partial Regex ReleasedName();
}
