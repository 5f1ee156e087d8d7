using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.StateMachine.Tests.Mvcc;

public sealed class KeyHistoryTests
{
    [Theory]
    [InlineData(2, true)]
    [InlineData(16_383, true)]
    [InlineData(16_384, false)]
    [InlineData(0, false)]
    public void Compaction_frees_the_array_if_the_last_version_fits_inline(long version, bool isFreed)
    {
        const long Main = PackedVersion.MaxRevision;
        var table = new VersionTable();
        var history = new KeyHistory([1], new KeyVersion(2, 0, 2, 1, false), table) { IsQueued = true };
        var last = new KeyVersion(Main, 7, version == 0 ? 0 : Main - 1, version, version != 0, 300);
        history.Append(last);
        KeyHistory.VersionList earlierView = history.Versions;

        history.Drop(1);

        Assert.Equal((isFreed, 1, last, true), (table[0] is null, history.Count, history.Last, history.IsQueued));
        Assert.Equal(last, earlierView[earlierView.LastAtOrBefore(Main)]);
        Assert.False(history.IsLiveAt(Main - 1));
    }

    [Fact]
    public async Task A_reader_sees_only_complete_versions_of_its_key_while_two_keys_share_a_slot()
    {
        const long LastRevision = 2_000_000;
        var table = new VersionTable();
        KeyHistory[] keys = [new([0], VersionAt(2), table), new([1], VersionAt(3), table)];
        Task writer = Task.Run(() =>
        {
            for (long revision = 4; revision <= LastRevision; revision++)
            {
                keys[revision % 2].Append(VersionAt(revision));
                keys[revision % 2].Drop(1);
            }
        });

        for (long newest = 0; newest < LastRevision && !writer.IsFaulted;)
        {
            if (!keys[0].TryGet(LastRevision, out KeyVersion seen)
                || seen != VersionAt(seen.Main) || seen.Main % 2 != 0 || seen.Main < newest)
                Assert.Fail($"read {seen} after revision {newest}");
            newest = seen.Main;
        }
        await writer;

        static KeyVersion VersionAt(long main) => new(main, (int)main, main - 1, 1 + (main % 999), main % 3 == 0);
    }
}
