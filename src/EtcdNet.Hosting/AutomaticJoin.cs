using EtcdNet.Grpc;
using EtcdNet.Hosting.Configuration.Options;
using EtcdNet.Hosting.Joining;
using EtcdNet.Hosting.Logging;
using EtcdNet.Hosting.Observability;
using EtcdNet.Hosting.Platform;
using EtcdNet.Hosting.Tls;
using EtcdNet.Server;
using EtcdNet.Server.Joining;
using EtcdNet.Server.Options;
using EtcdNet.Server.Persistence;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;
using EtcdNet.Storage.Progress;
using Prometheus;

namespace EtcdNet.Hosting;

/// <summary>Decides how a member with <c>--etcdnet-join</c> starts, instead of <see cref="Bootstrap"/>.</summary>
internal sealed class AutomaticJoin(EtcdOptions options, MemberTls tls, TimeProvider time, ServerLog serverLog)
    : IDisposable
{
    private readonly JoinSession _session = new(options, tls.ForPeer, time, serverLog.Logger);
    private readonly MemberLocation _location = new(options.DataDir, options.WalDir);
    private JoinedMember? _last;

    /// <summary>Whether the last member stopped because it had lost its membership.</summary>
    public bool HasLeft => _last is { HasLeft: true };

    /// <summary>Waits until the member can start, and returns the options to open it with.</summary>
    public async Task<MemberOptions> PrepareAsync(IMemberHost owner, ProgressMeter progress)
    {
        FileDisk disk = FileDisk.Create();
        string? kept = _last is { IsObsolete: true }
            ? RemovedMemberData.SetAside(disk, _location)
            : RemovedMemberData.Resume(disk, _location);
        if (kept is not null)
        {
            _session.Log.With(("path", kept)).Warning(
                "moved the data of a former member aside; delete that directory when you no longer need it");
        }
        if (options.Join!.Recovery.HasSource)
            NewDataDirectory.DiscardUnfinishedRestore(FileDisk.Create, _location);
        StorageCheck.Run(options.DataDir, options.WalDir, _session.Log);
        (bool isEmpty, bool staysOut) = (!_location.HasMember(disk), _last is { WasVoter: true });
        _last = null;
        JoinStep? step = isEmpty ? await WaitAsync(owner, progress, staysOut).ConfigureAwait(false) : null;
        MemberOptions settings = MemberOptionsFactory.From(
            options, options.InitialCluster, (step as JoinStep.Join)?.Identity, _session.Log);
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
        return settings with
        {
            IsFirstStart = step is not null,
            ForceNewCluster = options.ForceNewCluster && !isEmpty,
            BootstrapNeedsAllMembers = true,
        };
    }

    /// <summary>Creates the part of an opened member.</summary>
    public JoinedMember Attach(RunningMember member, CollectorRegistry registry) =>
        _last = new JoinedMember(_session, member, registry);

    public void Dispose() => _session.Dispose();

    private async Task<JoinStep?> WaitAsync(IMemberHost owner, ProgressMeter progress, bool staysOut)
    {
        var reporter = new WaitReporter(time, _session.Log)
        {
            Logged = reason => owner.Notify(SystemdNotifier.NoStatus + "Waiting to join a cluster: " + reason),
        };
        using var member = new EmptyMember(_session, reporter, progress);
        using var addresses = ListenAddresses.Bind(options, tls, servesGrpc: false);
        int connections = Listeners.ConnectionsMax();
        await using PeerListener peers = Listeners.ForPeers(options, addresses, connections, serverLog);
        await using GrpcHost probes =
            Listeners.ForProbes(options, addresses, connections, serverLog, reporter.HandleAsync);
        await peers.ServeAsync(member.HandleAsync).ConfigureAwait(false);
        await probes.StartAsync().ConfigureAwait(false);
        // The other members may be started only after this one has reported that it is ready.
        owner.Notify(SystemdNotifier.Ready);
        if (staysOut)
        {
            reporter.Report(new JoinStep.Wait(
                "removed", "this member was removed from the cluster; stop it, or restart it to join again"));
            await Task.Delay(Timeout.InfiniteTimeSpan, time, owner.Token).ConfigureAwait(false);
        }
        JoinStep? step = await member.RunAsync(owner.Token).ConfigureAwait(false);
        owner.Notify(SystemdNotifier.NoStatus);
        return step;
    }
}
