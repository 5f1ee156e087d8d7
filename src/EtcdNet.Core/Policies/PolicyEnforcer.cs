using EtcdNet.StateMachine.Usage;

namespace EtcdNet.Core.Policies;

/// <summary>Enforces a policy on one member. It exists only if a policy file is configured.</summary>
public sealed class PolicyEnforcer
{
    private readonly QuotaTracker _quotas;

    internal PolicyEnforcer(ClientLimiter clients, QuotaTracker quotas) => (Clients, _quotas) = (clients, quotas);

    /// <summary>The budgets of the clients.</summary>
    public ClientLimiter Clients { get; }

    /// <summary>
    /// Replaces the policy. The client limits change immediately, and the quotas by the time the task completes.
    /// </summary>
    public Task ApplyAsync(Policy policy)
    {
        Clients.Apply(policy);
        return _quotas.ApplyAsync(policy.Quotas);
    }

    /// <summary>Reports each quota with its usage, which is null while it is being counted.</summary>
    public void VisitQuotas(Action<PrefixQuota, PrefixAmount?> visit)
    {
        if (_quotas.Current is not { } state)
            return;
        for (int i = 0; i < state.Quotas.Length; i++)
            visit(state.Quotas[i], state.Usage.IsCounted ? state.Usage.AmountOf(i) : null);
    }

    internal void Stop() => _quotas.Stop();
}
