using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Consensus;

/// <summary>
/// Tests that clients get a response when an entry fails to apply. An embedded member's process outlives its applier.
/// </summary>
public sealed class FailedApplyTests
{
    private const string Planted = "planted";
    private static readonly PutRequest s_put = new() { Key = ByteString.CopyFromUtf8("k"), Value = ByteString.CopyFromUtf8("v") };

    [Fact]
    public async Task The_clients_before_at_and_after_the_entry_that_fails_are_told()
    {
        await using var world = new ClusterWorld(1) { RequestTimeout = 3 * Deadline.Limit };
        await world.StartAllAsync();
        Task[] puts = await PutTogetherAsync(
            world[1], PutAsync, static member => PutAsync(member, new FailingCall(static () => true)), PutAsync);

        await AssertStoppedAsync(world, puts);
    }

    [Fact]
    public async Task A_failure_while_clients_are_notified_leaves_none_without_its_result()
    {
        await using var world = new ClusterWorld(1) { RequestTimeout = 3 * Deadline.Limit };
        await world.StartAllAsync();
        var unreachable = new NotifiedClient(static () => throw new IOException(Planted));
        Task[] puts = await PutTogetherAsync(
            world[1], PutAsync, member => unreachable.PutAsync(member, s_put), PutAsync, PutAsync);

        await AssertStoppedAsync(world);
        await Task.WhenAll(puts).WaitAsync(Deadline.Limit);
    }

    private static Task<PutResponse> PutAsync(RunningMember member) => PutAsync(member, new CallContext());

    private static Task<PutResponse> PutAsync(RunningMember member, CallContext call) => member.Services.Kv.PutAsync(s_put, call).AsTask();

    /// <summary>Applies the puts in one batch and returns their tasks.</summary>
    private static async Task<Task[]> PutTogetherAsync(RunningMember member, params Func<RunningMember, Task>[] calls)
    {
        var isHeld = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var goOn = new TaskCompletionSource();
        member.RunOnApplier(() =>
        {
            isHeld.SetResult();
            goOn.Task.Wait(Deadline.Limit);
        });
        await isHeld.Task.WaitAsync(Deadline.Limit);
        ulong last = member.Status.Current.CommitIndex + (ulong)calls.Length;
        Task[] puts = [.. calls.Select(call => call(member))];
        await Deadline.UntilAsync(() => member.Status.Current.CommitIndex >= last, "the commits");
        // The commit index is published before the entries are handed to the applier. A later commit shows that they have been.
        _ = PutAsync(member);
        await Deadline.UntilAsync(() => member.Status.Current.CommitIndex > last, "another commit");
        goOn.SetResult();
        return puts;
    }

    private static async Task AssertStoppedAsync(ClusterWorld world, params Task[] writes)
    {
        Assert.Equal(Planted, (await world.TakeFailureAsync()).Message);
        Assert.DoesNotContain(writes, static write => write.IsCompleted);
        Assert.True(await world.AbandonAsync(1));
        foreach (Task write in writes)
            Assert.Equal(EtcdError.Stopped.Message, (await Assert.ThrowsAsync<EtcdException>(() => write.WaitAsync(Deadline.Limit))).Message);
    }

    /// <summary>A call that throws on the applier while its entry is being applied.</summary>
    private sealed class FailingCall(Func<bool> fails) : CallContext, IProposalClient
    {
        void IProposalClient.Applied(long startedAt, TimeSpan took)
        {
            if (fails())
                throw new IOException(Planted);
        }
    }
}
