using EtcdNet.Core.Compaction;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Storage.Records;

namespace EtcdNet.Core.Tests.Compaction;

public sealed class CheckpointSchedulerTests
{
    [Fact]
    public void The_space_for_a_manifest_includes_the_v2_store_and_its_history()
    {
        var machine = new StateMachine.StateMachine(new MemoryBackend(), minLeaseTtl: 1);
        Assert.InRange(CheckpointScheduler.ManifestBytesMax(machine), 1 << 20, 2 << 20);
        for (ulong index = 1; index <= 4; index++)
        {
            var put = new Request { Method = "PUT", Path = $"/1/key{index % 2}", Val = new string('v', 1 << 20) };
            Assert.Null(machine.Apply(index, 1, new InternalRaftRequest { V2 = put }).Error);
        }
        long captured = machine.Capture().SmallState.Length;
        Assert.InRange(CheckpointScheduler.ManifestBytesMax(machine), captured, captured + (2 << 20));
    }
}
