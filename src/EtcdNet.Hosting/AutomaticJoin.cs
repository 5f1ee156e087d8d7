using EtcdNet.Configuration.Options;
using EtcdNet.Core;
using EtcdNet.Core.Logging;
using EtcdNet.Core.Options;
using EtcdNet.Core.Persistence;
using EtcdNet.Hosting.Joining;
using EtcdNet.Observability;
using EtcdNet.Operations.Joining;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;
using EtcdNet.Storage.Progress;
using EtcdNet.Tls;
using Prometheus;

namespace EtcdNet.Hosting;

/// <summary>Decides how a member with <c>--etcdnet-join</c> starts, instead of <see cref="Bootstrap"/>.</summary>
internal sealed class AutomaticJoin(EtcdOptions options, MemberTls tls, TimeProvider time, ServerLog serverLog)
    : IStartupMode, IDisposable
{
    private readonly JoinSession _session = new(options, tls.ForPeer, time, serverLog.Logger);
    private readonly MemberLocation _location = new(options.DataDir, options.WalDir);
    private JoinedMember? _last;
    private MemberOptions? _settings;

    public bool OutlivesRemoval => true;

    public bool Continues => _last is { HasLeft: true } || Identity.HasFailed;

    private IdentityCheck Identity => field ??= new IdentityCheck(_session);

    public async Task WaitAsync(IMemberHost owner, ProgressMeter progress)
    {
        FileDisk disk = FileDisk.Create();
        if (Identity.HasFailed)
        {
            WaitPhase waiting = NewWait(owner);
            await waiting.RunAsync(Identity.HandleAsync, () => Identity.WaitAsync(waiting.Reporter, owner.Token))
                .ConfigureAwait(false);
        }
        if (_last is { IsConfirmed: false })
            await ConfirmRemovalAsync(_last, owner).ConfigureAwait(false);
        if (_last is { IsObsolete: true })
            SetDataAside();
        else if (RemovedMemberData.Resume(disk, _location) is { } kept)
            LogKept(kept);
        if (options.Recovery.HasSource)
            NewDataDirectory.DiscardUnfinishedRestore(FileDisk.Create, _location);
        StorageCheck.Run(options.DataDir, options.WalDir, _session.Log);
        (bool isEmpty, bool staysOut) = (!_location.HasMember(disk), _last is { WasVoter: true });
        _last = null;
        if (!isEmpty && options.Recovery.Snapshot is not null)
        {
            _session.Log.Warning("remove snapshot:PATH from --etcdnet-join-recovery once the cluster runs; without "
                + "backups, that old file would be restored again after a loss of all volumes");
        }
        JoinStep? step = isEmpty ? await FindClusterAsync(owner, progress, staysOut).ConfigureAwait(false) : null;
        MemberOptions settings = options.MemberOf(options.InitialCluster, (step as JoinStep.Join)?.Identity);
        if (step is JoinStep.Bootstrap(var cluster, var members))
        {
            _session.Log.With(("cluster-id", $"{cluster:x}")).Information("bootstrapping a new cluster");
            settings = settings with { InitialCluster = [.. members.Select(static card => card.PeerUrls)] };
        }
        else if (settings.Joins is { } identity)
        {
            _session.Log.With(("cluster-id", $"{identity.ClusterId:x}"), ("local-member-id", $"{identity.MemberId:x}"))
                .Information("joining an existing cluster");
        }
        _settings = settings with
        {
            IsFirstStart = step is not null,
            ForceNewCluster = options.Member.ForceNewCluster && !isEmpty,
            BootstrapNeedsAllMembers = true,
        };
    }

    public Task<MemberOptions> PrepareAsync(CancellationToken cancellation) => Task.FromResult(_settings!);

    public Task<bool> MayStartAsync(RunningMember member, CancellationToken cancellation) =>
        Identity.PassesAsync(member, cancellation);

    public JoinedMember Attach(RunningMember member, CollectorRegistry registry) =>
        _last = new JoinedMember(_session, member, registry);

    public bool TrySetDataAside()
    {
        SetDataAside();
        return true;
    }

    public void Dispose() => _session.Dispose();

    private void SetDataAside() => LogKept(RemovedMemberData.SetAside(FileDisk.Create(), _location));

    private void LogKept(string path) => _session.Log.With(("path", path)).Warning(
        "moved the data of a former member aside; delete that directory when you no longer need it");

    private Task ConfirmRemovalAsync(JoinedMember removed, IMemberHost owner)
    {
        WaitPhase waiting = NewWait(owner);
        WaitReporter reporter = waiting.Reporter;
        reporter.Report(new JoinStep.Wait("removed", "a peer reports that this member was removed, which no member of "
            + "its own history has confirmed yet; if this persists, as after 'etcdnet recover' on another member, stop "
            + "this member and move its data directory away to let it join again"));
        return waiting.RunAsync(WaitReporter.RejectAsync, () => removed.ConfirmAsync(owner.Token));
    }

    private async Task<JoinStep?> FindClusterAsync(IMemberHost owner, ProgressMeter progress, bool staysOut)
    {
        WaitPhase waiting = NewWait(owner);
        using var member = new EmptyMember(_session, waiting.Reporter, progress);
        JoinStep? step = null;
        await waiting.RunAsync(member.HandleAsync, async () =>
        {
            if (staysOut)
            {
                waiting.Reporter.Report(new JoinStep.Wait(
                    "removed", "this member was removed from the cluster; stop it, or restart it to join again"));
                await Task.Delay(Timeout.InfiniteTimeSpan, time, owner.Token).ConfigureAwait(false);
            }
            step = await member.RunAsync(owner.Token).ConfigureAwait(false);
        }).ConfigureAwait(false);
        return step;
    }

    private WaitPhase NewWait(IMemberHost owner) => new(options, tls, owner, time, serverLog);
}
