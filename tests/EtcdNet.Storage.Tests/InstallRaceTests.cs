using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.Tests.Support;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;

namespace EtcdNet.Storage.Tests;

/// <summary>Tests checkpoints of the running store that overlap with a snapshot install.</summary>
public sealed class InstallRaceTests : IDisposable
{
    private const string Data = "/data";
    private const int BytesMax = 200;

    private readonly SimDisk _disk = new();
    private readonly ToyMember _member;
    private StateImage? _snapshotImage;

    public InstallRaceTests()
    {
        _member = new ToyMember(_disk, Data, ToyMember.SimOptions);
        _member.Write(new Random(1), 10, BytesMax);
    }

    public void Dispose() => _member.Dispose();

    [Fact]
    public async Task An_install_keeps_the_running_store_until_it_is_replaced()
    {
        string running = _member.Store.Backend.Directory;
        IncomingStore incoming = await StoreSnapshotAsync(100);
        Assert.True(_disk.DirectoryExists(running));

        Assert.True((await _member.Checkpoint()).IsDiscarded);
        Install(incoming, 100);
        await _member.Store.Checkpointer.Begin(_snapshotImage!);

        Assert.False(_disk.DirectoryExists(running));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Late_checkpoints_never_evict_the_checkpoint_that_matches_the_log(int lateCheckpoints)
    {
        await _member.Checkpoint();
        IncomingStore first = await StoreSnapshotAsync(100);
        for (int i = 0; i < lateCheckpoints; i++)
            await _member.Checkpoint();
        AssertRecoversAfterPowerLoss(10);

        Install(first, 100);
        AssertRecoversAfterPowerLoss(100);

        IncomingStore second = await StoreSnapshotAsync(200);
        AssertRecoversAfterPowerLoss(100);
        Install(second, 200);
        AssertRecoversAfterPowerLoss(200);
    }

    [Fact]
    public async Task A_checkpoint_keeps_every_incoming_store_until_it_is_abandoned()
    {
        IncomingStore[] incoming = [_member.Store.BeginInstall(), _member.Store.BeginInstall()];
        Assert.False((await _member.Checkpoint()).IsDiscarded);

        foreach (IncomingStore store in incoming)
        {
            Assert.True(_disk.DirectoryExists(store.Backend.Directory));
            store.Abandon();
            Assert.False(_disk.DirectoryExists(store.Backend.Directory));
        }
    }

    [Fact]
    public async Task A_state_from_a_peer_is_stored_when_the_directory_of_a_later_store_is_lost()
    {
        Install(await StoreSnapshotAsync(100), 100);
        await _member.Store.Checkpointer.Begin(_snapshotImage!);
        string lost = _member.Store.Backend.Directory;
        SimDisk disk = _disk.Clone();
        foreach (string file in disk.List(lost))
            disk.Delete(Path.Combine(lost, file));
        disk.DeleteDirectory(lost);
        MemberFilesOptions options = ToyMember.SimOptions with
        {
            SnapshotSources = static (_, _) => [static backend => ToyMember.Fill(backend, 150, 1, BytesMax)],
        };

        new ToyMember(disk, Data, options).Dispose();

        using var restarted = new ToyMember(disk, Data, ToyMember.SimOptions);
        restarted.AssertComplete(150, BytesMax);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(2)]
    public async Task A_reset_of_the_open_store_is_atomic_and_can_be_repeated(int checkpoints)
    {
        for (int i = 0; i < checkpoints; i++)
            await _member.Checkpoint();
        List<SimDisk> crashed = [];
        _disk.BeforeChange = (_, _) => crashed.Add(_disk.Clone());
        _member.Reset(BytesMax);
        _disk.BeforeChange = null;
        AssertRecoversAfterPowerLoss(11);

        Assert.NotEmpty(crashed);
        var random = new Random(TestSeed.Next());
        foreach (SimDisk disk in crashed)
        {
            disk.Crash(random);
            using (var member = new ToyMember(disk, Data, ToyMember.SimOptions))
            {
                member.AssertComplete(10, BytesMax);
                if (member.LastIndex == 10)
                    member.Reset(BytesMax);
            }
            using var repeated = new ToyMember(disk, Data, ToyMember.SimOptions);
            repeated.AssertComplete(11, BytesMax);
            Assert.Equal((11UL, 12UL), (repeated.LastIndex, repeated.Store.Contents.FirstIndex));
        }
    }

    private async Task<IncomingStore> StoreSnapshotAsync(ulong index)
    {
        IncomingStore incoming = _member.Store.BeginInstall();
        _snapshotImage = ToyMember.Fill(incoming.Backend, index, term: 1, BytesMax);
        CheckpointResult result = await incoming.Checkpointer.Begin(_snapshotImage);
        Assert.False(result.IsDiscarded);
        return incoming;
    }

    private void Install(IncomingStore incoming, ulong index)
    {
        _member.Store.Wal.SaveSnapshot(new WalSnapshotMark(index, 1), new HardState(1, 0, index));
        _member.Store.CompleteInstall(incoming).Dispose();
    }

    private void AssertRecoversAfterPowerLoss(ulong index)
    {
        SimDisk copy = _disk.Clone();
        copy.Crash(new Random(1));
        using var recovered = new ToyMember(copy, Data, ToyMember.SimOptions);
        Assert.Equal(index, recovered.Store.Recovered?.Image.AppliedIndex);
        recovered.AssertComplete(index, BytesMax);
    }
}
