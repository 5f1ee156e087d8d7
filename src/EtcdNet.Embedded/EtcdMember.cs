using EtcdNet.Client;
using EtcdNet.Embedded.Running;

namespace EtcdNet;

/// <summary>An in-process member of an etcd cluster. It is a complete server that any etcd client can use.</summary>
/// <example>
/// <code>
/// await using EtcdMember member = await EtcdMember.StartAsync();
/// using EtcdClient client = member.CreateClient();
/// </code>
/// </example>
public sealed class EtcdMember : IAsyncDisposable
{
    private readonly ResolvedMemberOptions _plan;
    private readonly MemberRun _run;
    private readonly bool _ownsPlan;
    private readonly Lock _gate = new();
    private Task? _disposal;

    private EtcdMember(ResolvedMemberOptions plan, MemberRun run, bool ownsPlan) => (_plan, _run, _ownsPlan) = (plan, run, ownsPlan);

    /// <summary>Gets the name of the member.</summary>
    public string Name => _plan.Name;

    /// <summary>Gets the URL that clients connect to, such as <c>http://127.0.0.1:40123</c>.</summary>
    public string ClientUrl => _run.ClientUrl;

    /// <summary>Gets the URL that the other members connect to.</summary>
    public string PeerUrl => _run.PeerUrl;

    /// <summary>Gets the full path of the data directory.</summary>
    public string DataDirectory => _plan.DataDirectory;

    /// <summary>Gets whether the member considers itself the leader of its cluster.</summary>
    public bool IsLeader => _run.IsLeader;

    /// <summary>
    /// Gets a task that completes when the member has stopped because it was disposed or removed from its cluster. It
    /// fails with an <see cref="EtcdMemberException"/> if the member could not continue, for example because its disk
    /// is full.
    /// </summary>
    public Task Completion => _run.Completion;

    /// <summary>
    /// Starts a member. The task completes when the member serves clients. A member that finds no quorum starts serving
    /// after five seconds anyway, and rejects writes until there is one.
    /// </summary>
    /// <param name="options">The settings, or <see langword="null"/> for the defaults.</param>
    /// <param name="cancellationToken">
    /// Cancels the startup. Use <see cref="DisposeAsync"/> to stop a running member.
    /// </param>
    /// <exception cref="EtcdMemberException">The member could not start. Its resources were released.</exception>
    /// <exception cref="OperationCanceledException">The startup was cancelled and cleaned up.</exception>
    public static async Task<EtcdMember> StartAsync(EtcdMemberOptions? options = null, CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var plan = new ResolvedMemberOptions(options ?? new EtcdMemberOptions());
        try
        {
            return await StartAsync(plan, ownsPlan: true, cancellationToken).ConfigureAwait(false);
        }
        catch
        {
            plan.Dispose();
            throw;
        }
    }

    /// <summary>Returns a new client of this member, as <c>root</c> if it has a root password.</summary>
    /// <param name="configure">Changes the client's options, for example to add certificates.</param>
    public EtcdClient CreateClient(Action<EtcdClientOptions>? configure = null) =>
        _plan.CreateClient([ClientUrl], configure);

    /// <summary>Stops the member gracefully. It is safe to call this after the member has stopped.</summary>
    public ValueTask DisposeAsync()
    {
        lock (_gate)
            return new ValueTask(_disposal ??= EndAsync());
    }

    /// <summary>
    /// Starts a member from resolved options. If <c>ownsPlan</c> is true, disposing the member also disposes the
    /// options.
    /// </summary>
    internal static async Task<EtcdMember> StartAsync(
        ResolvedMemberOptions plan, bool ownsPlan, CancellationToken cancellation) =>
        new(plan, await MemberRun.StartAsync(plan, cancellation).ConfigureAwait(false), ownsPlan);

    /// <summary>Stops the member abruptly, like <c>kill -9</c>.</summary>
    internal Task KillAsync() => _run.KillAsync();

    /// <summary>Returns the reason why the member is not ready, or null if it is ready.</summary>
    internal ValueTask<string?> FindFaultAsync(CancellationToken cancellation) => _run.FindFaultAsync(cancellation);

    private async Task EndAsync()
    {
        await _run.DisposeAsync().ConfigureAwait(false);
        if (_ownsPlan)
            _plan.Dispose();
    }
}
