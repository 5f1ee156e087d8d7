using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Memory;
using EtcdNet.Protocol;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Leases;

namespace EtcdNet.Core.Policies;

/// <summary>Maps each call to its client's budget. Only verified names get their own budget. Thread-safe.</summary>
public sealed class ClientLimiter
{
    /// <summary>The number of budgets above which further clients without a policy entry share one.</summary>
    internal const int BudgetsMax = 16_384;

    // Two copies of this many characters take as much memory as a budget, so they count as another one.
    private const int CharactersPerBudget = 256;

    private static readonly TimeSpan s_sweepInterval = TimeSpan.FromSeconds(10);

    private readonly Lock _gate = new();
    private readonly Dictionary<string, ClientBudget> _budgets = new(StringComparer.Ordinal);

    // The applier takes this lock, so it is separate from the one that every call takes.
    private readonly Lock _leaseGate = new();
    private readonly Dictionary<long, ClientBudget> _leaseOwners = [];
    private readonly AuthStore _auth;
    private readonly ITokenProvider _tokens;
    private readonly LeaseStore _leases;
    private readonly ClientBudget _anonymous;
    private readonly ClientBudget _invalidToken;
    private readonly ClientBudget _overflow;
    private readonly ClientBudget _failedLogins;
    private Policy _policy = new();
    private long _sweptAt;
    private int _weight;

    internal ClientLimiter(
        StateMachine.StateMachine machine, ITokenProvider tokens, Action<string, string> rejected,
        MemoryBudget memory, TimeProvider time)
    {
        (_auth, _leases, _tokens, Rejected, Time) = (machine.Auth, machine.Leases, tokens, rejected, time);
        Pacer = new RejectionPacer(memory, time);
        _anonymous = new ClientBudget(this, "anonymous clients");
        // A client whose token has expired must learn that it has to log in again, even during a flood.
        _invalidToken = new ClientBudget(this, "invalid tokens") { ErrorOverride = EtcdError.InvalidAuthToken };
        _overflow = new ClientBudget(this, "clients that share the default entry");
        // Anyone can send large logins, which must not use up the memory for delaying other calls.
        _failedLogins = new ClientBudget(this, "failed logins") { Pacer = new RejectionPacer(memory, time) };
        _sweptAt = time.GetTimestamp();
        _leases.Removed = OnLeaseRemoved;
    }

    /// <summary>Receives the limit and the policy entry when work is delayed instead of rejected.</summary>
    public Action<string, string>? Delayed { get; set; }

    internal TimeProvider Time { get; }

    internal RejectionPacer Pacer { get; }

    /// <summary>Receives the limit and the policy entry of each rejection.</summary>
    internal Action<string, string> Rejected { get; }

    internal int BudgetCount
    {
        get
        {
            lock (_gate)
                return _budgets.Count;
        }
    }

    /// <summary>Returns the budget of a call. Call <see cref="ClientBudget.Leave"/> when the call ends.</summary>
    /// <param name="call">The call.</param>
    /// <param name="certificateName">The common name of the connection's verified certificate, if any.</param>
    /// <param name="isWatch">Whether the call is a watch stream, which keeps its budget indefinitely.</param>
    /// <exception cref="EtcdException">Unavailable: the token of a watch stream cannot be verified now.</exception>
    public async ValueTask<ClientBudget> EnterAsync(CallContext call, string? certificateName, bool isWatch = false)
    {
        AuthView auth = _auth.View;
        if (!auth.Enabled || call.Token is not { } token)
            return Enter(certificateName);
        try
        {
            Caller? caller = await _tokens.IdentifyAsync(token, auth.Revision, call.Cancellation).ConfigureAwait(false);
            return caller is { } verified ? EnterNamed(verified.Name) : _invalidToken.Enter();
        }
        catch (EtcdException error) when (isWatch)
        {
            // The anonymous limits could cancel a user's watches. The Go client resumes them after this error.
            throw new EtcdException(GrpcStatus.Unavailable, $"cannot verify the token, try again: {error.Message}");
        }
        catch (EtcdException)
        {
            // The token cannot be verified without a leader. The service reports that if it needs the caller.
            return _anonymous.Enter();
        }
    }

    /// <summary>
    /// Returns the budget of a verified name, or the anonymous budget if the name is null or empty. Call
    /// <see cref="ClientBudget.Leave"/> when the call ends.
    /// </summary>
    public ClientBudget Enter(string? name) => string.IsNullOrEmpty(name) ? _anonymous.Enter() : EnterNamed(name);

    /// <summary>Delays the error of a login like a rejection. All failed logins count as one client.</summary>
    public Task PaceFailedLoginAsync(long bytes, TimeSpan? timeLeft) =>
        _failedLogins.PaceRejectionAsync(bytes, timeLeft);

    internal void Apply(Policy policy)
    {
        lock (_gate)
        {
            _policy = policy;
            _anonymous.Configure(Policy.AnonymousEntry, policy.Anonymous);
            _invalidToken.Configure(Policy.AnonymousEntry, policy.Anonymous);
            _overflow.Configure(Policy.DefaultEntry, policy.Default);
            foreach ((string name, ClientBudget budget) in _budgets)
                Configure(name, budget);
        }
    }

    /// <summary>Records the owner of a lease. Returns false if the lease has already ended or has an owner.</summary>
    internal bool TryAssignLease(long id, ClientBudget owner)
    {
        lock (_leaseGate)
            return _leases.Contains(id) && _leaseOwners.TryAdd(id, owner);
    }

    private void OnLeaseRemoved(long id)
    {
        ClientBudget? owner;
        lock (_leaseGate)
            _leaseOwners.Remove(id, out owner);
        owner?.RemoveLease();
    }

    private ClientBudget EnterNamed(string name)
    {
        lock (_gate)
        {
            if (_budgets.TryGetValue(name, out ClientBudget? budget))
                return budget.Enter();
            if (Time.GetElapsedTime(_sweptAt) >= s_sweepInterval)
                DropIdleBudgets();
            if (_weight >= BudgetsMax && !_policy.Clients.ContainsKey(name))
                return _overflow.Enter();
            _weight += WeightOf(name);
            _budgets[name] = budget = new ClientBudget(this, $"client \"{name}\"");
            Configure(name, budget);
            return budget.Enter();
        }
    }

    private void DropIdleBudgets()
    {
        _sweptAt = Time.GetTimestamp();
        foreach ((string name, ClientBudget budget) in _budgets)
        {
            if (budget.IsIdle && _budgets.Remove(name))
                _weight -= WeightOf(name);
        }
    }

    private static int WeightOf(string name) => 1 + (name.Length / CharactersPerBudget);

    private void Configure(string name, ClientBudget budget)
    {
        if (_policy.Clients.TryGetValue(name, out ClientLimits? limits))
            budget.Configure(name, limits);
        else
            budget.Configure(Policy.DefaultEntry, _policy.Default);
    }
}
