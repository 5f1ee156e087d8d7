using EtcdNet.Client;
using EtcdNet.Embedded.Running;

namespace EtcdNet;

/// <summary>An in-process cluster whose members can be killed and restarted.</summary>
/// <example>
/// <code>
/// await using EtcdCluster cluster = await EtcdCluster.StartAsync();
/// await cluster.KillAsync("m1");
/// await cluster.RestartAsync("m1");
/// </code>
/// </example>
public sealed class EtcdCluster : IAsyncDisposable
{
    private readonly IReadOnlyList<ResolvedMemberOptions> _plans;
    private readonly EtcdMember[] _members;
    private readonly SemaphoreSlim _changes = new(1);
    private bool _isDisposed;

    private EtcdCluster(IReadOnlyList<ResolvedMemberOptions> plans, EtcdMember[] members) =>
        (_plans, _members) = (plans, members);

    /// <summary>
    /// Gets the members in order of their numbers. A killed member stays in the list until it is restarted.
    /// </summary>
    public IReadOnlyList<EtcdMember> Members => [.. _members];

    /// <summary>Gets the URLs that clients connect to. They stay the same when members are restarted.</summary>
    public IReadOnlyList<string> ClientUrls => [.. _members.Select(static member => member.ClientUrl)];

    /// <summary>Starts members that form a new cluster. The task completes when all of them serve clients.</summary>
    /// <param name="size">The number of members.</param>
    /// <param name="configure">
    /// Called with the options of each member. The members are named <c>m1</c>, <c>m2</c> and so on.
    /// </param>
    /// <param name="cancellationToken">Cancels the startup.</param>
    /// <exception cref="EtcdMemberException">A member could not start. The other members were cleaned up.</exception>
    /// <exception cref="OperationCanceledException">The startup was cancelled and cleaned up.</exception>
    public static async Task<EtcdCluster> StartAsync(int size = 3, Action<EtcdMemberOptions>? configure = null, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(size, 1);
        cancellationToken.ThrowIfCancellationRequested();
        var plans = new List<ResolvedMemberOptions>();
        try
        {
            for (int number = 1; number <= size; number++)
                plans.Add(PlanOf(number, size, configure));
            string all = string.Join(',', plans.Select(static plan => $"{plan.Name}={plan.PeerUrl}"));
            plans.ForEach(plan => plan.InitialCluster = size > 1 ? all : null);
            return new EtcdCluster(plans, await StartAllAsync(plans, cancellationToken).ConfigureAwait(false));
        }
        catch
        {
            plans.ForEach(static plan => plan.Dispose());
            throw;
        }
    }

    /// <summary>Returns a new client of all members, as <c>root</c> if they have a root password.</summary>
    /// <param name="configure">Changes the client's options, for example to add certificates.</param>
    public EtcdClient CreateClient(Action<EtcdClientOptions>? configure = null) =>
        _plans[0].CreateClient(ClientUrls, configure);

    /// <summary>
    /// Stops a member abruptly, like <c>kill -9</c>. Its connections break without notice, and its data is kept.
    /// </summary>
    /// <param name="name">The name of the member.</param>
    /// <exception cref="ArgumentException">No member has this name.</exception>
    public async Task KillAsync(string name)
    {
        int place = PlaceOf(name);
        await _changes.WaitAsync().ConfigureAwait(false);
        try
        {
            await _members[place].KillAsync().ConfigureAwait(false);
        }
        finally
        {
            _changes.Release();
        }
    }

    /// <summary>
    /// Restarts a member with the same data and URLs. If it is still running, it is first stopped gracefully.
    /// </summary>
    /// <param name="name">The name of the member.</param>
    /// <param name="cancellationToken">Cancels the startup.</param>
    /// <returns>The new instance, which replaces the old one in <see cref="Members"/>.</returns>
    /// <exception cref="ArgumentException">No member has this name.</exception>
    /// <exception cref="EtcdMemberException">The member could not start.</exception>
    public async Task<EtcdMember> RestartAsync(string name, CancellationToken cancellationToken = default)
    {
        int place = PlaceOf(name);
        await _changes.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            await _members[place].DisposeAsync().ConfigureAwait(false);
            return _members[place] = await EtcdMember.StartAsync(_plans[place], ownsPlan: false, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _changes.Release();
        }
    }

    /// <summary>Stops all members, and deletes their temporary directories.</summary>
    public async ValueTask DisposeAsync()
    {
        await _changes.WaitAsync().ConfigureAwait(false);
        try
        {
            _isDisposed = true;
            await Task.WhenAll(_members.Select(static member => member.DisposeAsync().AsTask())).ConfigureAwait(false);
            foreach (ResolvedMemberOptions plan in _plans)
                plan.Dispose();
        }
        finally
        {
            _changes.Release();
        }
    }

    private static ResolvedMemberOptions PlanOf(int number, int size, Action<EtcdMemberOptions>? configure)
    {
        var options = new EtcdMemberOptions { Name = $"m{number}" };
        configure?.Invoke(options);
        var plan = new ResolvedMemberOptions(options, hasPeers: size > 1);
        if (plan.PeerUrl is not null)
            return plan;
        plan.Dispose();
        throw new EtcdMemberException($"cluster members must be configured with {nameof(EtcdMemberOptions.PeerUrl)}; remove the peer URL flags");
    }

    private static async Task<EtcdMember[]> StartAllAsync(IReadOnlyList<ResolvedMemberOptions> plans, CancellationToken cancellation)
    {
        using var giveUp = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        Task<EtcdMember>[] starts = [.. plans.Select(StartAsync)];
        try
        {
            return await Task.WhenAll(starts).ConfigureAwait(false);
        }
        catch
        {
            foreach (Task<EtcdMember> start in starts.Where(static start => start.IsCompletedSuccessfully))
                await start.Result.DisposeAsync().ConfigureAwait(false);
            cancellation.ThrowIfCancellationRequested();
            // Throw the original failure, not the cancellations that it caused.
            await starts.First(static start => start.IsFaulted).ConfigureAwait(false);
            throw;
        }

        async Task<EtcdMember> StartAsync(ResolvedMemberOptions plan)
        {
            try
            {
                return await EtcdMember.StartAsync(plan, ownsPlan: false, giveUp.Token).ConfigureAwait(false);
            }
            catch
            {
                await giveUp.CancelAsync().ConfigureAwait(false);
                throw;
            }
        }
    }

    private int PlaceOf(string name)
    {
        int place = Array.FindIndex(_members, member => member.Name == name);
        return place >= 0 ? place : throw new ArgumentException($"unknown member {name}; the members are {string.Join(", ", _members.Select(static member => member.Name))}", nameof(name));
    }
}
