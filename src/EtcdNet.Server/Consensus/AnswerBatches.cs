using System.Runtime.InteropServices;

namespace EtcdNet.Server.Consensus;

/// <summary>
/// Tells the clients of applied writes. Those of keys go on in batches, where their answers are written (<see cref="IWaitingClient.PostAnswer"/>): a thread of
/// the pool for each would cost more than what it does. Others may have more to do than to answer, and get one. Applier's turn.
/// </summary>
internal sealed class AnswerBatches
{
    private readonly Dictionary<Action<IThreadPoolWorkItem>, List<Settled>> _waiting = new(ReferenceEqualityComparer.Instance);
    private (Action<IThreadPoolWorkItem> Post, List<Settled> Batch) _last;

    /// <summary>Tells them all.</summary>
    public void Tell(List<Settled> settled)
    {
        foreach (Settled one in CollectionsMarshal.AsSpan(settled))
        {
            if (one.Pending.PostAnswer is { } post)
                Add(post, one);
            else
                one.Tell();
        }
        foreach ((Action<IThreadPoolWorkItem> post, List<Settled> batch) in _waiting)
        {
            if (batch.Count == 0)
                continue;
            post(new AnswerBatch<Settled>([.. batch]));
            batch.Clear();
        }
    }

    private void Add(Action<IThreadPoolWorkItem> post, in Settled settled)
    {
        if (!ReferenceEquals(post, _last.Post))
            _last = (post, CollectionsMarshal.GetValueRefOrAddDefault(_waiting, post, out _) ??= []);
        _last.Batch.Add(settled);
    }
}
