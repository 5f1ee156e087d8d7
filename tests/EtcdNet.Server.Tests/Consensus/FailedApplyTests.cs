using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Server.Consensus;
using EtcdNet.Server.Services;
using EtcdNet.Server.Tests.Cluster;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;

namespace EtcdNet.Server.Tests.Consensus;

/// <summary>A member inside another application outlives its applier, and no client may be left waiting then.</summary>
public sealed class FailedApplyTests
{
    private const string Planted = "planted";
    private static readonly PutRequest s_put = new() { Key = ByteString.CopyFromUtf8("k"), Value = ByteString.CopyFromUtf8("v") };

    [Fact]
    public async Task The_clients_before_at_and_after_the_entry_that_fails_are_told()
    {
        await using var world = new ClusterWorld(1) { RequestTimeout = 3 * Deadline.Limit };
        await world.StartAllAsync();
        RunningMember member = world[1];
        using var goOn = new ManualResetEventSlim();
        var isHeld = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        member.RunOnApplier(() =>
        {
            isHeld.SetResult();
            goOn.Wait(Deadline.Limit);
        });
        await isHeld.Task.WaitAsync(Deadline.Limit);
        ulong committed = member.Status.Current.CommitIndex;
        Task[] puts = [PutAsync(member, new CallContext()), PutAsync(member, new FailingCall(static () => true)), PutAsync(member, new CallContext())];
        await Deadline.UntilAsync(() => member.Status.Current.CommitIndex >= committed + 3, "three commits");
        // The commit index is published before the entries are handed to the applier. A later commit shows that they have been.
        puts = [.. puts, PutAsync(member, new CallContext())];
        await Deadline.UntilAsync(() => member.Status.Current.CommitIndex >= committed + 4, "another commit");
        goOn.Set();

        await AssertStoppedAsync(world, puts);
    }

    [Fact]
    public async Task The_client_whose_entry_fails_under_a_stand_in_is_told()
    {
        await using var world = new ClusterWorld(1) { RequestTimeout = 3 * Deadline.Limit };
        await world.StartAllAsync();
        Task writing = WriteUntilItFailsAsync(world[1]);

        await AssertStoppedAsync(world, writing);

        static async Task WriteUntilItFailsAsync(RunningMember member)
        {
            while (true)
                await PutAsync(member, new FailingCall(static () => Thread.CurrentThread.Name == StandIn.ThreadName));
        }
    }

    private static Task<PutResponse> PutAsync(RunningMember member, CallContext call) => member.Services.Kv.PutAsync(s_put, call).AsTask();

    private static async Task AssertStoppedAsync(ClusterWorld world, params Task[] writes)
    {
        Assert.Equal(Planted, (await world.TakeFailureAsync()).Message);
        Assert.True(await world.AbandonAsync(1));
        foreach (Task write in writes)
            Assert.Equal(EtcdError.Stopped.Message, (await Assert.ThrowsAsync<EtcdException>(() => write.WaitAsync(Deadline.Limit))).Message);
    }

    /// <summary>Throws in the applier's turn, in the middle of its entry.</summary>
    private sealed class FailingCall(Func<bool> fails) : CallContext, IProposalClient
    {
        void IProposalClient.Applied(long startedAt, TimeSpan took)
        {
            if (fails())
                throw new IOException(Planted);
        }
    }
}
