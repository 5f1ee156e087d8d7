using System.Net.Security;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Logging;
using EtcdNet.Core.Membership;
using EtcdNet.Core.Options;
using EtcdNet.Core.Persistence;
using EtcdNet.Core.Versioning;
using EtcdNet.Hosting.Discovery;
using EtcdNet.Hosting.Joining;
using EtcdNet.Peer.Bootstrap;
using EtcdNet.Peer.Transport;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Progress;
using EtcdNet.Storage.WriteAhead;
using Serilog;
using static EtcdNet.Configuration.MemberOptionsReader;

namespace EtcdNet.Hosting;

/// <summary>
/// Decides how a member starts. A member with data restarts regardless of the flags. A member without data bootstraps a
/// new cluster or joins an existing one. All checks run before any file is written.
/// </summary>
/// <param name="options">The options.</param>
/// <param name="log">The logger.</param>
/// <param name="tls">Creates the TLS settings of a peer connection; null for the platform's defaults.</param>
/// <param name="comparison">Compares peer URLs; null to use the system's resolver.</param>
internal sealed class Bootstrap(
    EtcdOptions options, ILogger log, Func<SslClientAuthenticationOptions>? tls = null,
    PeerUrlComparison? comparison = null) : IStartupMode
{
    private readonly ConnectTimeouts _connect = new(options.Member.ElectionTimeout, TimeProvider.System);
    private readonly ILogger _log = log.ForContext<Bootstrap>();
    private readonly PeerUrlComparison _comparison = comparison ?? new(log);
    private InitialCluster _cluster = options.InitialCluster;

    /// <summary>Called when SRV discovery has found members with TLS, before any of them is contacted.</summary>
    public Action? DiscoveredTlsPeers { get; init; }

    /// <summary>Creates the phase in which a member without data waits; null if it never does.</summary>
    public Func<IMemberHost, WaitPhase>? NewWait { get; init; }

    /// <summary>Waits while this member would begin a new history although its cluster has backups.</summary>
    public async Task WaitAsync(IMemberHost owner, ProgressMeter progress)
    {
        if (NewWait is null || options is not { IsNewCluster: true, IsReplica: false }
            || DataDirectoryProbe.IsIn(options.DataDir))
            return;
        ulong clusterId = MemberIds.OfCluster(_cluster.Members.Values.Select(IdOf));
        using var guard = new LostDataGuard(options, clusterId, IsInRunningClusterAsync, log);
        if (await guard.AllowsStartAsync(owner.Token).ConfigureAwait(false))
            return;
        // A directory that cannot be used is the likelier cause, and a restore would fail on it too.
        StorageCheck.Run(options.DataDir, options.WalDir, _log);
        WaitPhase waiting = NewWait(owner);
        await waiting.RunAsync(guard.HandleAsync, () => guard.WaitAsync(waiting.Reporter, owner.Token))
            .ConfigureAwait(false);
    }

    /// <summary>Runs the bootstrap checks and returns the options to open the member with.</summary>
    /// <exception cref="ConfigurationException">A check failed. The message is etcd's.</exception>
    public async Task<MemberOptions> PrepareAsync(CancellationToken cancellation)
    {
        StorageCheck.Run(options.DataDir, options.WalDir, _log);
        WalMetadata? joins = null;
        bool isFirstStart = !DataDirectory.HasMember(FileDisk.Create(), options.DataDir)
            || await new PreviousBootstrap(options, log).CanReplaceAsync(
                () => AskAsync(BootstrapQueryTimeout, NoResponseLogLevel.Debug, cancellation)).ConfigureAwait(false);
        if (isFirstStart)
        {
            if (options is { IsReplica: true, IsNewCluster: true })
            {
                throw Fatal("a replica cannot bootstrap a cluster; add it with 'etcdnet member add NAME --learner "
                    + "--peer-urls URL', and start it with the settings that the command prints");
            }
            // Check that the local source address is usable, because bootstrapping needs it to contact peers. A member
            // with data skips the check, since it can wait for the address to appear.
            if (options.PeerLocalAddress is { } local)
                BoundDialer.Check(local);
            if (options.DiscoverySrv.Length > 0)
            {
                _cluster = await new DnsDiscovery(log).FindAsync(options, cancellation).ConfigureAwait(false);
                if (HasTlsPeers)
                    DiscoveredTlsPeers?.Invoke();
            }
            if (options.Discovery is { } service)
                _cluster = await new ClusterDiscovery(options, service, TimeProvider.System, log)
                    .JoinAsync(cancellation).ConfigureAwait(false);
            if (options.IsNewCluster)
                await BootstrapAsync(cancellation).ConfigureAwait(false);
            else
                joins = await JoinAsync(cancellation).ConfigureAwait(false);
        }
        else if (options.Discovery is not null || options.OldDiscoveryUrl.Length > 0)
        {
            _log.ForContext("data-dir", options.DataDir)
                .Warning("discovery token is ignored since cluster already initialized; valid logs are found");
        }
        MemberOptions settings = options.MemberOf(_cluster, joins);
        // An initial member's ID is derived from its URLs in the initial cluster, which may use host names where the
        // advertised URLs use addresses.
        return isFirstStart ? settings with { IsFirstStart = true, PeerUrls = Texts(OwnUrls) } : settings;
    }

    private bool HasTlsPeers => _cluster.Members.Values.Any(static urls => urls.Any(static url => url.IsTls));

    private TimeSpan ConnectTimeout => _connect.Total(HasTlsPeers);

    /// <summary>
    /// How long a joining member waits for its peers to describe the cluster. It cannot join without a response, so it
    /// waits at least 10 s, as etcd does.
    /// </summary>
    private TimeSpan JoinQueryTimeout =>
        new[] { TimeSpan.FromSeconds(10), ConnectTimeout + options.RaftReadTimeout }.Max();

    /// <summary>
    /// How long an initial member waits for its peers to report an existing cluster. It exceeds the connect timeout, so
    /// that a slow connection is not mistaken for the absence of a cluster.
    /// </summary>
    private TimeSpan BootstrapQueryTimeout => ConnectTimeout + TimeSpan.FromSeconds(1);

    private IReadOnlyList<EtcdUrl> OwnUrls => _cluster.Members[options.Name];

    private IEnumerable<string> OthersUrls => _cluster.Members
        .Where(member => member.Key != options.Name).SelectMany(static member => Texts(member.Value));

    private async Task BootstrapAsync(CancellationToken cancellation)
    {
        await _cluster.VerifyBootstrapAsync(options.Name, options.InitialAdvertisePeerUrls, _comparison, cancellation)
            .ConfigureAwait(false);
        ulong clusterId = MemberIds.OfCluster(_cluster.Members.Values.Select(IdOf));
        _log.ForContext("cluster-id", $"{clusterId:x}").ForContext("local-member-id", $"{IdOf(OwnUrls):x}")
            .Information("bootstrapping a new cluster");
        await ThrowIfBootstrappedAsync(cancellation).ConfigureAwait(false);
    }

    private ulong IdOf(IReadOnlyList<EtcdUrl> urls) =>
        MemberIds.OfMember(urls.Select(static url => url.Text), options.Member.ClusterToken);

    /// <summary>
    /// Whether a cluster that has begun lists this member, which then joins it or must be replaced. A restored cluster
    /// awaits the restore of this member instead, which an empty member's directory would block.
    /// </summary>
    private async Task<bool> IsInRunningClusterAsync(CancellationToken cancellation) =>
        _cluster.Members.TryGetValue(options.Name, out IReadOnlyList<EtcdUrl>? own)
        && (await AskAsync(BootstrapQueryTimeout, NoResponseLogLevel.Debug, cancellation).ConfigureAwait(false))
            .Any(cluster => cluster.Members.FirstOrDefault(one => one.Id == IdOf(own)) is { } self
                && (HasStarted(self) || (cluster.Members.Any(HasStarted) && cluster.BeganEmptyAt is not 0)));

    /// <summary>
    /// Fails if the peers report that this member has run before. A member that lost its data must not return under its
    /// old ID, because it has forgotten its votes and the entries that it acknowledged. This check only gives an early
    /// error; the admission to a history also covers peers that respond later.
    /// </summary>
    private async Task ThrowIfBootstrappedAsync(CancellationToken cancellation)
    {
        ulong self = IdOf(OwnUrls);
        string[] others = [.. OthersUrls];
        IReadOnlyList<RunningCluster> clusters =
            await AskAsync(BootstrapQueryTimeout, NoResponseLogLevel.Debug, cancellation).ConfigureAwait(false);
        ThrowIfPeersTooOld(clusters);
        foreach (ulong id in FormerIds(clusters).Prepend(self))
            ThrowIfStarted(id, clusters);
        if (others.Length > 0 && clusters.Count == 0)
            _log.With(("peer-urls", others)).Information(
                "no other member is reachable; this member waits for them before it takes part in a cluster");
    }

    /// <summary>
    /// Returns the IDs that this member has in a cluster that derived them from another spelling of its URLs, such as
    /// an upper-case scheme.
    /// </summary>
    private IEnumerable<ulong> FormerIds(IEnumerable<RunningCluster> clusters) => clusters
        .SelectMany(static cluster => cluster.Members)
        .Where(member => member.Id == MemberIds.OfMember(member.PeerUrls, options.Member.ClusterToken)
            && EtcdUrl.TryParseList(member.PeerUrls, out IReadOnlyList<EtcdUrl> urls) is null
            && urls.SequenceEqual(OwnUrls))
        .Select(static member => member.Id);

    private void ThrowIfStarted(ulong self, IReadOnlyList<RunningCluster> clusters)
    {
        if (clusters.SelectMany(static cluster => cluster.Members).Any(one => one.Id == self && HasStarted(one)))
            throw Fatal($"member {self:x} has already been bootstrapped; its data is not in {options.DataDir}: "
                + "remove the member from the cluster and add it again (etcdnet member remove, member add)"
                + $", then start it with {RecoveryHints.JoinFlags}. {RecoveryHints.WithoutQuorum}");
    }

    /// <summary>
    /// Fails if a member of the cluster runs an etcd release that is too old. This member's Raft entries would crash
    /// that etcd permanently, so the check runs before anything is written.
    /// </summary>
    private static void ThrowIfPeersTooOld(IReadOnlyList<RunningCluster> clusters)
    {
        foreach (RunningCluster answer in clusters)
        {
            if (EtcdVersion.IsTooOld(answer.ServerVersion))
                throw Fatal(new IncompatibleMemberException(answer.Answering, answer.ServerVersion!).Message);
            // Do not reject version "3.0.0", which a cluster reports until it knows the versions of all its members.
            if (EtcdVersion.IsTooOld(answer.ClusterVersion)
                && EtcdVersion.Minor(answer.ClusterVersion) > new Version(3, 0))
                throw Fatal($"the version of the cluster is {answer.ClusterVersion}, so one of its members "
                    + $"runs an etcd below {EtcdVersion.OldestPeer}, the oldest that works together with "
                    + "EtcdNet: upgrade all members first");
        }
    }

    private async Task<WalMetadata> JoinAsync(CancellationToken cancellation)
    {
        _cluster.VerifyMembers(options.Name);
        IReadOnlyList<RunningCluster> clusters =
            await AskAsync(JoinQueryTimeout, NoResponseLogLevel.Warning, cancellation).ConfigureAwait(false);
        if (clusters.Count == 0)
            throw Fatal(
                "cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs");
        ThrowIfPeersTooOld(clusters);
        (RunningCluster running, Member self) = await FindSelfAsync(clusters, cancellation).ConfigureAwait(false);
        CheckVersions(running);
        ThrowIfStarted(self.Id, clusters);
        CheckReplica(running, self);
        _log.ForContext("cluster-id", $"{running.ClusterId:x}").ForContext("local-member-id", $"{self.Id:x}")
            .Information("joining an existing cluster");
        return new WalMetadata(self.Id, running.ClusterId);
    }

    /// <summary>Finds this member in the running cluster, whose membership must match the flags.</summary>
    private async Task<(RunningCluster Running, Member Self)> FindSelfAsync(
        IReadOnlyList<RunningCluster> clusters, CancellationToken cancellation)
    {
        string? mismatch = null;
        // Try each peer's view of the cluster, because a lagging peer may not know this member yet.
        foreach (RunningCluster running in clusters.OrderBy(static cluster => cluster.ServerVersion is null))
        {
            string? why = await FindMismatchAsync(running, cancellation).ConfigureAwait(false);
            if (why is null)
                return (running, (await FindAsync(running, OwnUrls, cancellation).ConfigureAwait(false))!);
            mismatch ??= why;
        }
        throw Fatal(mismatch!);
    }

    private async Task<string?> FindMismatchAsync(RunningCluster running, CancellationToken cancellation)
    {
        string found = string.Join(
            ", ", running.Members.Select(static member => $"{member.Id:x}={string.Join(',', member.PeerUrls)}"));
        List<Member?> listed = [];
        string? unmatched = null;
        foreach (IReadOnlyList<EtcdUrl> urls in _cluster.Members.Values)
        {
            listed.Add(await FindAsync(running, urls, cancellation).ConfigureAwait(false));
            unmatched ??= listed[^1] is null ? string.Join(',', urls) : null;
        }
        // Other learners may be omitted, because a restore would make every listed replica a voter.
        int omitted = unmatched is null ? running.Members.Count(one => one.IsLearner && !listed.Contains(one)) : 0;
        if (running.Members.Count - omitted != listed.Count)
        {
            return $"error validating peerURLs: member count is unequal: the cluster {running.ClusterId:x} has "
                + $"{found}; --initial-cluster={_cluster}; add this member with 'etcdnet member add' if you have not, "
                + "and use the list that it has printed";
        }
        return unmatched is null ? null
            : $"error validating peerURLs: unmatched member while checking PeerURLs ({unmatched}): the cluster "
                + $"{running.ClusterId:x} has {found}{_comparison.Findings}";
    }

    private void CheckReplica(RunningCluster running, Member self)
    {
        int learners = running.Members.Count(static member => member.IsLearner);
        // An addition that etcd or EtcdNet 0.3.0 proposed is applied with this member's limit.
        if (options.IsReplica && self.IsLearner && learners > options.Member.MaxLearners)
        {
            throw Fatal($"the cluster has {learners} learners, but --max-learners is {options.Member.MaxLearners}; "
                + "give this replica the same value as the other members");
        }
    }

    private static void CheckVersions(RunningCluster running)
    {
        if (running.ServerVersion is null)
            throw Fatal("cannot fetch cluster info from peer urls: no member that knows this one reports its version");
        if (Version.TryParse(running.ClusterVersion, out Version? agreed) && agreed > new Version(EtcdVersion.Cluster))
            throw Fatal(
                $"incompatible with current running cluster: its version is {running.ClusterVersion}, this release "
                + $"supports up to {EtcdVersion.Cluster}");
    }

    private async Task<IReadOnlyList<RunningCluster>> AskAsync(
        TimeSpan timeout, NoResponseLogLevel level, CancellationToken cancellation)
    {
        using var inquiry = new ClusterInfoClient(
            timeout, BoundDialer.NewHandler(options.PeerLocalAddress, tls, timeouts: _connect));
        return await inquiry.AskAsync(OthersUrls, Note, cancellation).ConfigureAwait(false);

        void Note(string url, string reason)
        {
            ILogger line = _log.ForContext("address", url).ForContext("error", reason);
            if (level == NoResponseLogLevel.Warning)
                line.Warning("failed to get cluster response");
            else
                line.Debug("no cluster is reachable there yet");
        }
    }

    /// <summary>
    /// Whether a member has ever started, based on the client URLs that it publishes at startup. Its name does not
    /// show this, because etcd lists the names of initial members even before they start.
    /// </summary>
    private static bool HasStarted(Member member) => member.ClientUrls.Count > 0;

    /// <summary>Finds the member with these peer URLs. A host name matches the addresses that it resolves to.</summary>
    private async Task<Member?> FindAsync(
        RunningCluster running, IReadOnlyList<EtcdUrl> urls, CancellationToken cancellation)
    {
        if (running.Members.FirstOrDefault(one => one.PeerUrls.ToHashSet().SetEquals(Texts(urls))) is { } same)
            return same;
        foreach (Member member in running.Members)
        {
            if (EtcdUrl.TryParseList(member.PeerUrls, out IReadOnlyList<EtcdUrl> known) is null
                && await _comparison.AreSameAsync(known, urls, cancellation).ConfigureAwait(false))
                return member;
        }
        return null;
    }

    private static ConfigurationException Fatal(string message) =>
        new(message) { LogMessage = "discovery failed", IsFatal = true };

    private enum NoResponseLogLevel
    {
        Debug,
        Warning,
    }
}
