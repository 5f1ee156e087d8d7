using EtcdNet.Core.Tests.Migration;
using EtcdNet.Operations.Backups;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Backups;

/// <summary>Tests that replaying an archived log reproduces the v2 store.</summary>
public sealed class V2ReplayTests
{
    [Fact]
    public void A_membership_change_advances_the_index_that_names_a_posted_key()
    {
        StateMachine.StateMachine machine = EtcdOnDisk.NewState(term: 2, keys: 0, 7);
        Entry[] entries =
        [
            new(EntryType.ConfChange, 2, 2, EtcdOnDisk.Addition(8).ToByteArray()),
            new(EntryType.Normal, 2, 3, new Request { ID = 1, Method = "POST", Path = "/1/queue" }.ToByteArray()),
            new(EntryType.Normal, 2, 4, EtcdOnDisk.Put("key").ToByteArray()),
        ];
        Assert.True(new LogReplay(machine).TryReach(2, entries));
        Assert.Equal(
            "/queue/00000000000000000003", Assert.Single(machine.V2.Store.UserKeys(DateTimeOffset.UnixEpoch)));
    }
}
