using EtcdNet.Core.Consensus.Loop;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Consensus.Proposals;

/// <summary>
/// Collects the proposals of requests that arrive together, and submits them once the transport has read all of those
/// requests (<see cref="IWaitingClient.PostBatch"/>). They then share one Raft loop iteration, one WAL write and one
/// message per peer. Thread-safe.
/// </summary>
/// <param name="loop">Receives batches.</param>
/// <param name="pending">
/// The proposals that are waiting for a result. Used to fail them if the member has stopped.
/// </param>
internal sealed class ProposalBatch(RaftLoop loop, PendingProposals pending) : IThreadPoolWorkItem
{
    /// <summary>
    /// A batch of this size is submitted at once, so that the disk works while more requests are read.
    /// </summary>
    private const int CountMax = 64;

    private const int BytesMax = 64 << 10;

    private readonly Lock _gate = new();
    private readonly List<Action<IThreadPoolWorkItem>> _asked = []; // schedulers this batch was posted to
    private List<RaftInput> _waiting = [];
    private List<RaftInput>? _spare;
    private int _bytes;

    /// <summary>Adds a proposal to the batch.</summary>
    /// <param name="proposal">A proposal that is already registered.</param>
    /// <param name="post">Schedules the batch to run after the current requests have been read.</param>
    public void Add(PendingProposal proposal, Action<IThreadPoolWorkItem> post)
    {
        bool isFirst, isFull;
        lock (_gate)
        {
            _waiting.Add(RaftInput.Proposal(proposal.Id, proposal.Data));
            _bytes += proposal.Data.Length;
            // Connections may use different schedulers (the post callbacks). Schedule the batch once on each, so that
            // slow work on one scheduler does not delay the proposals from another.
            isFirst = _asked.Count == 0 || !(ReferenceEquals(_asked[^1], post) || _asked.Contains(post));
            if (isFirst)
                _asked.Add(post);
            isFull = _waiting.Count == CountMax || _bytes >= BytesMax;
        }
        if (isFull)
            Execute();
        else if (isFirst)
            post(this);
    }

    /// <summary>Submits the collected proposals.</summary>
    public void Execute()
    {
        List<RaftInput> batch;
        lock (_gate)
        {
            if (_waiting.Count == 0)
                return;
            (batch, _waiting, _spare) = (_waiting, _spare ?? [], null);
            _bytes = 0;
            _asked.Clear();
        }
        if (!loop.ProposeInline(batch))
        {
            foreach (RaftInput proposal in batch)
                pending.Remove(proposal.Number)?.Fail(EtcdError.Stopped.ToException());
        }
        batch.Clear();
        lock (_gate)
            _spare = batch;
    }
}
