using EtcdNet.Core.Consensus.Apply;

namespace EtcdNet.Core.Compaction;

/// <summary>Lets <c>compaction --physical</c> wait until the compacted revisions are released.</summary>
/// <param name="stopped">Signals that the member has stopped, which fails all waits.</param>
internal sealed class CompactionWaiters(CancellationToken stopped)
{
    private readonly Lock _gate = new();
    private readonly List<(long Revision, TaskCompletionSource Done)> _waits = [];
    private long _finished;

    /// <summary>Whether a call has asked for a compaction that has not finished.</summary>
    public bool HasWaiters
    {
        get
        {
            lock (_gate)
                return _waits.Count > 0;
        }
    }

    /// <summary>Completes when the compaction at <paramref name="revision"/> has finished on this member.</summary>
    public Task WaitAsync(long revision, CancellationToken cancellation)
    {
        lock (_gate)
        {
            if (revision <= _finished)
                return Task.CompletedTask;
            var done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _waits.Add((revision, done));
            return StageCall.WaitAsync(done.Task, stopped, cancellation);
        }
    }

    /// <summary>
    /// Reports that the compaction at <paramref name="revision"/> has finished. Called on the applier thread.
    /// </summary>
    public void Finished(long revision)
    {
        lock (_gate)
        {
            if (revision <= _finished)
                return;
            _finished = revision;
            for (int i = _waits.Count - 1; i >= 0; i--)
            {
                if (_waits[i].Revision > revision)
                    continue;
                _waits[i].Done.TrySetResult();
                _waits.RemoveAt(i);
            }
        }
    }
}
