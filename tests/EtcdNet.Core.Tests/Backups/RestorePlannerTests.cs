using EtcdNet.Operations.Backups;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Testing;

namespace EtcdNet.Core.Tests.Backups;

/// <summary>
/// Tests the choice of files against a model in which entry N is applied at second N and has revision N / 2 + 1.
/// </summary>
public sealed class RestorePlannerTests
{
    private const int Rounds = 200;

    [Fact]
    public void A_revision_is_restored_whenever_intact_files_reach_it()
    {
        int seed = TestSeed.Next();
        var random = new Random(seed);
        for (int round = 0; round < Rounds; round++)
        {
            var model = new Model(random);
            var target = new RestoreTarget { Revision = random.Next(1, 160) };
            bool isReachable = model.History.Sources.Any(source => !model.IsDamaged(source.Backup)
                && source.Backup.Revision <= target.Revision && RevisionAt(model.Replay(source)) >= target.Revision);
            Assert.True(isReachable == (model.Restore(target) is not null), $"seed {seed}, round {round}");
        }
    }

    [Fact]
    public void A_time_restores_the_highest_revision_that_has_no_later_write()
    {
        int seed = TestSeed.Next();
        var random = new Random(seed);
        for (int round = 0; round < Rounds; round++)
        {
            var model = new Model(random);
            DateTimeOffset time = At(random.Next(400));
            long best = model.History.Sources
                .Where(source => !model.IsDamaged(source.Backup) && source.CapturedBy <= time)
                .Select(source => source with { Log = [.. source.Log.Where(file => file.WrittenBy <= time)] })
                .Select(source => RevisionAt(model.Replay(source))).DefaultIfEmpty().Max();
            ulong? index = model.Restore(new RestoreTarget { Time = time });
            Assert.True(best == (index is null ? 0 : RevisionAt(index.Value)), $"seed {seed}, round {round}");
            Assert.True(index is null || At((int)index.Value) <= time, $"seed {seed}, round {round}");
        }
    }

    [Theory]
    [InlineData(40)]
    [InlineData(1_000_000)]
    public void A_restored_cluster_is_a_new_history_even_with_higher_revisions(long revision)
    {
        BackupName old = Backup("a", 0, 1, 50), restored = Backup("a", 500, 2, revision);
        IReadOnlyList<BackupHistory> histories = BackupHistory.In(
            [$"{old}", Log(old, 90, 99, 10, 1), $"{restored}", Log(restored, 3, 5, 510, 2)]);
        var error = Assert.Throws<InvalidDataException>(() => new RestoreTarget().SelectFrom(histories));
        Assert.Contains("--cluster-id c7 --history 2", error.Message, StringComparison.Ordinal);
        Assert.Equal(old, Assert.Single(new RestoreTarget { History = 1 }.SelectFrom(histories).Sources).Backup);
        Assert.Equal(2, new RestoreTarget { Time = At(511) }.SelectFrom(histories).Number);
        Assert.Throws<InvalidDataException>(() => new RestoreTarget { Time = At(300) }.SelectFrom(histories));
    }

    [Theory]
    [InlineData(1ul, 2ul)]
    [InlineData(2ul, 1ul)]
    public void Histories_that_begin_within_one_second_are_ordered_by_revision(ulong oldId, ulong newId)
    {
        BackupName old = Backup("a", 0, 1, 1) with { History = oldId };
        BackupName recovered = Backup("a", 0, 1, 1_000_000_002) with { History = newId };
        IReadOnlyList<BackupHistory> histories = BackupHistory.In([$"{recovered}", $"{old}"]);
        Assert.Equal([(1, oldId), (2, newId)], histories.Select(static history => (history.Number, history.Id)));
    }

    [Fact]
    public void A_restored_cluster_with_other_member_names_stays_separate_after_its_first_backup_expires()
    {
        BackupName old = Backup("x", 0, 1, 50), expired = Backup("a", 500, 1, 50), later = Backup("a", 4000, 2, 60);
        IReadOnlyList<BackupHistory> histories = BackupHistory.In(
            [$"{old}", Log(old, 90, 999, 10, 1), $"{later}", Log(expired, 20, 30, 4010, 2)]);
        Assert.Equal([old, later], histories.Select(static history => Assert.Single(history.Sources).Backup));
    }

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    public void A_backlog_that_ends_before_its_backup_does_not_start_a_history(long after)
    {
        BackupName other = Backup("x", 0, 1, 5), expired = Backup("a", 0, 1, 5), later = Backup("a", 4000, 2, 600);
        string[] files = [$"{other}", Log(other, 9, 999, 100, 1), $"{later}", Log(expired, 20, 30, 4010, after)];
        Assert.Single(BackupHistory.In(files));
        Assert.Single(BackupHistory.In([.. files, $"{Backup("x", 5000, 2, 600)}", Log(other, 1000, 1200, 5010, 2)]));
    }

    [Theory]
    [InlineData(2200)]
    [InlineData(4100)] // The retired cluster outlives the restored cluster's oldest backup.
    public void A_chain_that_continues_across_backups_with_lower_indexes_starts_a_history(int retiredAt)
    {
        BackupName retired = Backup("x", 2000, 5, 700);
        BackupName expired = Backup("a", 1000, 1, 600), restored = Backup("a", 4000, 2, 800);
        IReadOnlyList<BackupHistory> histories = BackupHistory.In(
        [
            $"{retired}", Log(retired, 8000, 9000, 2100, 5), Log(retired, 9001, 9001, retiredAt, 5),
            $"{restored}", Log(expired, 200, 250, 4010, 2), Log(expired, 251, 300, 5010, 3),
        ]);
        Assert.Equal(2, histories.Count);
        Assert.Equal(restored, Assert.Single(histories[1].Sources).Backup);
    }

    [Theory]
    [InlineData(3000)]
    [InlineData(5000)]
    public void A_restored_cluster_stays_separate_while_the_original_keeps_running(int second)
    {
        BackupName first = Backup("x", 0, 1, 5), next = Backup("x", second, 2, 600);
        BackupName expired = Backup("a", 0, 1, 1_000_005), restored = Backup("a", 4000, 2, 1_000_020);
        IReadOnlyList<BackupHistory> histories = BackupHistory.In(
        [
            $"{first}", Log(first, 9, 999, 100, 1), $"{next}", Log(first, 1000, 1200, second + 10, 2),
            $"{restored}", Log(expired, 20, 30, 4010, 3),
        ]);
        Assert.Equal(2, histories.Count);
        Assert.Equal(restored, Assert.Single(histories[1].Sources).Backup);
    }

    [Fact]
    public void A_log_that_the_time_cuts_off_before_a_newer_backup_is_tried_once()
    {
        BackupName old = Backup("a", 0, 1, 1), newer = Backup("b", 50, 1, 26);
        BackupHistory history = Assert.Single(BackupHistory.In([$"{old}", Log(old, 1, 90, 300, 1), $"{newer}"]));
        var planner = new RestorePlanner(history, new RestoreTarget { Time = At(200) }) { IndexAtTime = 20 };
        RestoreSource first = planner.Next()!;
        planner.ReportEnd(first, 20, RevisionAt(20));
        Assert.Equal((old, newer), (first.Backup, planner.Next()!.Backup));
    }

    [Fact]
    public void Several_clusters_need_a_selection()
    {
        BackupName backup = Backup("a", 0, 1, 5);
        IReadOnlyList<BackupHistory> histories = BackupHistory.In([$"{backup}", $"{backup with { Cluster = 9 }}"]);
        Assert.Throws<InvalidDataException>(() => new RestoreTarget { Revision = 5 }.SelectFrom(histories));
        Assert.Equal(9ul, new RestoreTarget { Cluster = 9 }.SelectFrom(histories).Cluster);
    }

    [Fact]
    public void Ranges_end_at_missing_files_and_at_new_chains()
    {
        BackupName first = Backup("a", 0, 1, 1), second = Backup("a", 100, 2, 20), third = Backup("a", 200, 3, 90);
        IReadOnlyList<BackupRange> ranges = BackupRanges.In(
        [
            $"{first}", Log(first, 1, 9, 10, 1), Log(first, 20, 29, 30, 1),
            $"{second}.gz", Log(first, 30, 39, 110, 2),
            $"{third}", Log(third, 99, 99, 200, 3),
        ]);
        Assert.Equal(
            ["log entries 10 to 19 are missing", $"the log was not archived until {third}", ""],
            ranges.Select(static range => range.Gap));
        Assert.Equal([11L, 160L, 201L], ranges.Select(static range => range.LastTime));
    }

    private static DateTimeOffset At(int second) => DateTimeOffset.UnixEpoch.AddSeconds(second);

    private static long RevisionAt(ulong index) => ((long)index / 2) + 1;

    private static BackupName Backup(string member, int second, long sequence, long revision) =>
        new(member, At(second), 0xc7, sequence, revision);

    private static string Log(BackupName chain, int first, int last, int second, long after) =>
        $"{new ArchiveFileName(chain.AsChain(), (ulong)first, (ulong)last, At(second), after)}";

    /// <summary>The files of three members that have gaps, stop at different times and damage some files.</summary>
    private sealed class Model
    {
        private readonly Dictionary<BackupName, ulong> _indexes = [];
        private readonly HashSet<string> _damaged = [];

        public Model(Random random)
        {
            var files = new List<string>();
            foreach (string member in new[] { "a", "b", "c" })
                AddMember(files, member, random);
            _damaged.UnionWith(files.Where(_ => random.Next(12) == 0));
            History = Assert.Single(BackupHistory.In(files));
        }

        public BackupHistory History { get; }

        public bool IsDamaged(object file) => _damaged.Contains($"{file}");

        /// <summary>Returns the last entry that the intact files of a source reach.</summary>
        public ulong Replay(RestoreSource source)
        {
            ulong index = _indexes[source.Backup];
            foreach (ArchiveFileName file in source.Log)
            {
                if (file.Last > index && file.First <= index + 1 && !IsDamaged(file))
                    index = file.Last;
            }
            return index;
        }

        /// <summary>Follows the planner as a restore does, and returns the index that it reaches.</summary>
        public ulong? Restore(RestoreTarget target)
        {
            var planner = new RestorePlanner(History, target);
            for (int attempt = 0; planner.Next() is { } source; attempt++)
            {
                Assert.InRange(attempt, 0, 200);
                ulong index = Replay(source);
                if (IsDamaged(source.Backup))
                    planner.RejectBackup(source);
                else if (target.Revision > 0 && RevisionAt(index) >= target.Revision)
                    return index;
                else if (index < source.LastIndex)
                    planner.RejectLog(source, index, RevisionAt(index));
                else if (RevisionAt(index) < planner.RevisionMin)
                    planner.ReportEnd(source, index, RevisionAt(index));
                else
                    return index;
            }
            return null;
        }

        private void AddMember(List<string> files, string member, Random random)
        {
            BackupName? chain = null;
            (int sequence, int archived, int end) = (0, 0, random.Next(50, 300));
            for (int second = random.Next(1, 20); second < end; second += random.Next(2, 12))
            {
                if (chain is not null && random.Next(5) > 0)
                {
                    files.Add(Log(chain, archived + 1, second, second, sequence));
                    archived = second;
                    continue;
                }
                // The state is captured up to a second after the time in the name.
                BackupName backup = Backup(member, second, ++sequence, RevisionAt((ulong)second + 1));
                backup = backup with { IsCompressed = random.Next(2) == 0 };
                _indexes[backup] = (ulong)++second;
                files.Add($"{backup}");
                if (chain is null || random.Next(3) == 0)
                {
                    (chain, archived) = (backup, second);
                    files.Add(Log(chain, second, second, second, sequence));
                }
            }
        }
    }
}
