using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Raftpb;
using EtcdNet.Raft;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Consensus;

/// <summary>Tests membership changes that follow each other without a pause.</summary>
public sealed class ConsecutiveChangeTests
{
    [Fact]
    public async Task A_change_that_is_sent_as_soon_as_the_previous_one_is_answered_is_applied()
    {
        await using var world = new ClusterWorld(1) { RequestTimeout = Deadline.Limit };
        await world.StartAllAsync();
        RunningMember member = world[1];
        await ClusterWorld.PutAsync(member, "k", "v");
        var put = new PutRequest { Key = ByteString.CopyFromUtf8("k") };
        var applying = new Pause();
        member.RunOnApplier(applying.Enter);
        await applying.Entered;

        // The put is in the batch of the change, and pauses the applier while it answers the clients.
        var answering = new Pause();
        Task added = await CommitAsync(
            () => member.ChangeMemberAsync(ClusterWorld.Adding(2, learner: true), CancellationToken.None).AsTask());
        Task written = await CommitAsync(() => new NotifiedClient(answering.Enter).PutAsync(member, put));
        applying.Leave();
        await Task.WhenAll(added, answering.Entered);
        var removal = new ConfChange { Type = ConfChangeType.ConfChangeRemoveNode, NodeId = ClusterWorld.IdOf(2) };
        Task removed = await CommitAsync(() => member.ChangeMemberAsync(removal, CancellationToken.None).AsTask());
        answering.Leave();

        await Task.WhenAll(written, removed);
        Assert.Single(member.Machine.Members.Members);

        // Returns once the request's entry has been handed to the applier.
        async Task<Task> CommitAsync(Func<Task> request)
        {
            ulong last = await InspectAsync(static node => node.LastIndex);
            Task answer = request();
            await Deadline.UntilAsync(() => member.Status.Current.CommitIndex > last, "the commit");
            await InspectAsync(static node => node.LastIndex);
            return answer;
        }

        Task<ulong> InspectAsync(Func<RaftNode, ulong> look) =>
            member.Consensus.Loop.InspectAsync(look, CancellationToken.None);
    }

    private sealed class Pause
    {
        private readonly TaskCompletionSource _entered = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private readonly TaskCompletionSource _left = new();

        public Task Entered => _entered.Task.WaitAsync(Deadline.Limit);

        public void Enter()
        {
            _entered.SetResult();
            _left.Task.Wait(Deadline.Limit);
        }

        public void Leave() => _left.SetResult();
    }
}
