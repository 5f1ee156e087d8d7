using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Consensus;

/// <summary>Tests how clients are notified of applied writes.</summary>
public sealed class CompletionDispatcherTests
{
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(30);
    private readonly PendingProposals _pending = new();
    private readonly CompletionDispatcher _answers = new();
    private ulong _id;

    /// <summary>A second thread may help with a batch by executing the same work item.</summary>
    [Fact]
    public async Task Each_client_is_told_once_by_however_many_threads()
    {
        const int Clients = 500;
        Place here = new(), there = new();
        var settled = new List<AppliedProposal>();
        Task<IMessage>[] answers = [.. Enumerable.Range(0, Clients).Select(i => Write(settled, i % 3 == 0 ? there : here))];
        _answers.Tell(settled);
        Assert.All(answers, static answer => Assert.False(answer.IsCompleted));
        IThreadPoolWorkItem work = Assert.Single(here.Posted);

        await Task.WhenAll(Enumerable.Range(0, 3).Select(_ => Task.Run(work.Execute)));
        Assert.Single(there.Posted).Execute();

        IMessage[] told = await Task.WhenAll(answers).WaitAsync(_limit);
        Assert.Equal(Enumerable.Range(0, Clients), told.Select(static answer => (int)((PutResponse)answer).Header.Revision));
    }

    [Fact]
    public async Task Who_may_have_more_to_do_than_to_answer_gets_a_thread_of_the_pool()
    {
        var place = new Place();
        var settled = new List<AppliedProposal>();
        Task<IMessage> lease = Propose(settled, new InternalRaftRequest { LeaseGrant = new LeaseGrantRequest() }, place, 1);
        Task<IMessage> nobodys = Propose(settled, new InternalRaftRequest { Put = new PutRequest() }, null, 2);
        _answers.Tell(settled);

        await Task.WhenAll(lease, nobodys).WaitAsync(_limit);
        Assert.Empty(place.Posted);
    }

    private Task<IMessage> Write(List<AppliedProposal> settled, Place place) => Propose(settled, new InternalRaftRequest { Put = new PutRequest() }, place, settled.Count);

    private Task<IMessage> Propose(
        List<AppliedProposal> settled, InternalRaftRequest request, Place? place, int revision)
    {
        PendingProposal pending = _pending.Add(++_id, request, new byte[1], long.MaxValue, client: place);
        Task<IMessage> answer = pending.Task.AsTask();
        settled.Add(new AppliedProposal(_pending.Remove(_id)!, new ApplyResult(new PutResponse { Header = new ResponseHeader { Revision = revision } }, null)));
        return answer;
    }

    /// <summary>A fake client that records the completion work items posted to it.</summary>
    private sealed class Place : IProposalClient
    {
        public Place() => PostCompletion = Posted.Add;

        public List<IThreadPoolWorkItem> Posted { get; } = [];

        public TimeSpan? TimeLeft => null;

        public CancellationToken Cancellation => default;

        public Action<IThreadPoolWorkItem>? PostCompletion { get; }

        public void Applied(long startedAt, TimeSpan took)
        {
        }
    }
}
