using System.Diagnostics.CodeAnalysis;
using System.Text;
using EtcdNet.StateMachine.Usage;
using Serilog;

namespace EtcdNet.Core.Policies;

/// <summary>The quotas in force and their usage.</summary>
/// <param name="Quotas">The quotas, in the order of the tracked prefixes.</param>
/// <param name="Usage">The usage.</param>
/// <param name="Settled">Completes when the usage is counted, or when writes should stop waiting for that.</param>
internal sealed record QuotaState(PrefixQuota[] Quotas, PrefixUsage Usage, Task Settled);

/// <summary>Counts the usage in the background whenever the prefixes change or a snapshot is installed.</summary>
[SuppressMessage("Design", "CA1001", Justification = "A CancellationTokenSource without a timer holds nothing.")]
internal sealed class QuotaTracker(
    StateMachine.StateMachine machine, Func<Action, bool> runOnApplier, TimeProvider time, ILogger log)
{
    private static readonly TimeSpan s_countWait = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private CancellationTokenSource _obsolete = new();
    private Task _counting = Task.CompletedTask;
    private bool _isStopped;
    private volatile QuotaState? _current;

    /// <summary>The current state; null if there are no quotas.</summary>
    public QuotaState? Current => _current;

    /// <summary>Replaces the quotas. The task completes when the applier has switched to them.</summary>
    public Task ApplyAsync(IReadOnlyList<PrefixQuota> quotas)
    {
        PrefixQuota[] sorted = [.. quotas];
        Array.Sort(sorted, static (a, b) => BytesOf(a).AsSpan().SequenceCompareTo(BytesOf(b)));
        var applied = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        bool isQueued = runOnApplier(() =>
        {
            if (_current is { } state && state.Quotas.Select(PrefixOf).SequenceEqual(sorted.Select(PrefixOf)))
                _current = state with { Quotas = sorted };
            else
                Restart(sorted);
            applied.SetResult();
        });
        return isQueued ? applied.Task : Task.CompletedTask;
    }

    /// <summary>Cancels a running count and waits for it, so that the storage can be closed.</summary>
    public void Stop()
    {
        Task counting;
        lock (_gate)
        {
            _isStopped = true;
            _obsolete.Cancel();
            counting = _counting;
        }
        counting.GetAwaiter().GetResult();
    }

    private static string PrefixOf(PrefixQuota quota) => quota.Prefix;

    private static byte[] BytesOf(PrefixQuota quota) => Encoding.UTF8.GetBytes(quota.Prefix);

    // Runs on the applier thread.
    private void Restart(PrefixQuota[] quotas)
    {
        lock (_gate)
        {
            _obsolete.Cancel();
            if (_isStopped || quotas.Length == 0)
            {
                PrefixUsage.Stop(machine.Store);
                _current = null;
                return;
            }
            _obsolete = new CancellationTokenSource();
            CancellationToken cancellation = _obsolete.Token;
            var prefixes = new PrefixSet(Array.ConvertAll(quotas, BytesOf));
            PrefixUsage usage = PrefixUsage.Start(machine.Store, prefixes, () => Restart(_current!.Quotas));
            _counting = _counting.ContinueWith(
                _ => Count(usage, cancellation), CancellationToken.None, TaskContinuationOptions.LongRunning,
                TaskScheduler.Default);
            Task timeout = Task.Delay(s_countWait, time, CancellationToken.None);
            _current = new QuotaState(quotas, usage, Task.WhenAny(_counting, timeout));
        }
    }

    private void Count(PrefixUsage usage, CancellationToken cancellation)
    {
        try
        {
            usage.Count(cancellation);
        }
        catch (Exception error)
        {
            if (!cancellation.IsCancellationRequested)
                log.ForContext("error", error.Message).Warning("cannot count the usage of the prefix quotas");
        }
    }
}
