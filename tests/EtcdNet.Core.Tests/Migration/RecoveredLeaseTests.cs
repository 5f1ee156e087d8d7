using EtcdNet.Operations.Migration;
using EtcdNet.Protocol.Leasepb;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Disk;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Migration;

public sealed class RecoveredLeaseTests
{
    [Fact]
    public void A_recovery_drops_the_lease_checkpoints_that_a_lost_entry_may_have_cleared()
    {
        using var directory = new TempDirectory();
        byte[] lease = new Lease { ID = 1, TTL = 600, RemainingTTL = 44 }.ToByteArray();
        EtcdRows.Restore(new EtcdRows().Put(2, "a").Row("lease", KeyRows.BigEndian(1), lease).ToBytes(), directory);
        Assert.Equal(44, Remaining());

        using (var recovery = QuorumLossRecovery.Open(directory.At("data"), null))
            recovery.ResetToSingleMember(bump: 1000, Serilog.Core.Logger.None);

        Assert.Equal(0, Remaining());

        long Remaining()
        {
            using StoppedMember member = StoppedMember.Open(directory.At("data"), null, FileDisk.Create());
            return Assert.Single(member.Machine.Leases.Snapshot()).RemainingTtl;
        }
    }
}
