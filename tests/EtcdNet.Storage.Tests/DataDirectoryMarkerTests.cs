using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Disk;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Storage.Tests;

/// <summary>Tests that the format version keeps older releases away from checkpoints with v2 data.</summary>
public sealed class DataDirectoryMarkerTests
{
    private const string Marker = "/data/member/format";
    private readonly SimDisk _disk = new();

    public DataDirectoryMarkerTests()
    {
        using DataDirectory directory = DataDirectory.Open(_disk, "/data");
        directory.CompleteInitialisation();
    }

    [Fact]
    public void The_version_follows_the_newest_checkpoint_across_restarts()
    {
        Assert.Equal(1, Run(static store => store.Add(NewCheckpoint(hasV2Data: false))));
        Assert.Equal(2, Run(static store => store.Add(NewCheckpoint(hasV2Data: true))));
        Assert.Equal(2, Run(static store => store.Accept(store.Candidates[0])));
        Assert.Equal(1, Run(static store => store.Add(NewCheckpoint(hasV2Data: false))));
        // Recovery falls back to the older checkpoint.
        Assert.Equal(2, Run(static store => store.Accept(store.Candidates[1])));
    }

    [Fact]
    public void The_version_is_raised_before_the_manifest_and_lowered_after_it()
    {
        var marks = new List<(bool HasV2Data, int Manifests)>();
        Run(static store => store.Add(NewCheckpoint(hasV2Data: true)), Note);
        Run(static store => store.Add(NewCheckpoint(hasV2Data: false)), Note);
        Assert.Equal([(true, 0), (false, 2)], marks);

        void Note(bool hasV2Data) => marks.Add((hasV2Data, _disk.List("/data/member/checkpoint").Count));
    }

    private int Run(Action<CheckpointStore> action, Action<bool>? marking = null)
    {
        using DataDirectory directory = DataDirectory.Open(_disk, "/data");
        action(new CheckpointStore(_disk, directory.Checkpoint, directory.Store, hasV2Data =>
        {
            marking?.Invoke(hasV2Data);
            directory.MarkV2Data(hasV2Data);
        }));
        return _disk.ReadAll(Marker, 4096)[^12];
    }

    private static Checkpoint NewCheckpoint(bool hasV2Data)
    {
        var state = new SmallState { CompactRevision = -1, V2 = new V2Image { Used = true, HasData = hasV2Data } };
        return new Checkpoint
        {
            Generation = 1, StoreDirectory = "", BeginAddress = 0, TailAddress = 0, PageBits = 21, SegmentBits = 21,
            LiveBytes = 0, PageChecksums = [], Image = new StateImage(1, 1, 1, 0, 0, 0, 0, state.ToByteArray()),
        };
    }
}
