using System.Runtime.InteropServices;

namespace EtcdNet.Core.Consensus.Proposals;

/// <summary>
/// Completes applied proposals. Key-value writes are completed in batches on the thread that writes their responses
/// (<see cref="IWaitingClient.PostCompletion"/>), because a thread pool work item for each would cost more than the
/// work
/// itself. Other requests may have longer continuations, so each gets its own work item. Used only by the apply stage.
/// </summary>
internal sealed class CompletionDispatcher
{
    private readonly Dictionary<Action<IThreadPoolWorkItem>, List<AppliedProposal>> _waiting = new(ReferenceEqualityComparer.Instance);
    private (Action<IThreadPoolWorkItem> Post, List<AppliedProposal> Batch) _last;

    /// <summary>Completes all the given proposals.</summary>
    public void Tell(List<AppliedProposal> settled)
    {
        foreach (AppliedProposal one in CollectionsMarshal.AsSpan(settled))
        {
            if (one.Pending.PostCompletion is { } post)
                Add(post, one);
            else
                one.Tell();
        }
        foreach ((Action<IThreadPoolWorkItem> post, List<AppliedProposal> batch) in _waiting)
        {
            if (batch.Count == 0)
                continue;
            post(new CompletionBatch<AppliedProposal>([.. batch]));
            batch.Clear();
        }
    }

    private void Add(Action<IThreadPoolWorkItem> post, in AppliedProposal settled)
    {
        if (!ReferenceEquals(post, _last.Post))
            _last = (post, CollectionsMarshal.GetValueRefOrAddDefault(_waiting, post, out _) ??= []);
        _last.Batch.Add(settled);
    }
}
