using EtcdNet.Core.Calls;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Consensus;

/// <summary>Tests how a client's write reaches the Raft loop.</summary>
public sealed class ProposerTests
{
    private static readonly PutRequest s_put = new() { Key = ByteString.CopyFromUtf8("k") };

    [Fact]
    public async Task A_lone_write_runs_the_sleeping_Raft_loop_on_its_own_thread()
    {
        using var hasSent = new ThreadLocal<bool>();
        await using var world = new ClusterWorld(2);
        await world.StartAllAsync();
        world.Network.Drops = message =>
        {
            hasSent.Value |= message.Type is MessageType.App or MessageType.Prop;
            return false;
        };
        // The loop may be awake for a tick, so not every write finds it asleep.
        bool wasInline = false;
        for (int i = 0; i < 1000 && !wasInline; i++)
        {
            await ClusterWorld.RetryAsync(() =>
            {
                hasSent.Value = false;
                Task write = world[1].Services.Kv.PutAsync(s_put, new CallContext { MayRunRaftLoop = true }).AsTask();
                wasInline = hasSent.Value;
                return write;
            });
        }
        Assert.True(wasInline);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_write_fails_if_the_Raft_loop_has_stopped(bool isInline)
    {
        await using var world = new ClusterWorld(1);
        await world.StartAllAsync();
        world[1].Consensus.Loop.Stop();

        Task write = world[1].Services.Kv.PutAsync(s_put, new CallContext { MayRunRaftLoop = isInline }).AsTask();

        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => write.WaitAsync(Deadline.Limit));
        Assert.Equal(EtcdError.Stopped.Message, error.Message);
    }
}
