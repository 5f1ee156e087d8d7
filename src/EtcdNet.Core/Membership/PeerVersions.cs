using System.Collections.Concurrent;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Versioning;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Membershippb;
using EtcdNet.StateMachine.Cluster;
using Serilog;
using Member = EtcdNet.StateMachine.Cluster.Member;

namespace EtcdNet.Core.Membership;

/// <summary>
/// Queries the members' etcd versions and chooses request formats that all of them understand. An etcd member crashes
/// on an unknown request in the log, and again at every restart.
/// </summary>
internal sealed class PeerVersions(ulong self, MembershipStore members, Func<IPeerClient?> client, TimeProvider time, ILogger log)
{
    private static readonly Version Oldest = EtcdVersion.Minor(EtcdVersion.OldestPeer)!;

    private static readonly TimeSpan s_interval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_poll = TimeSpan.FromMilliseconds(20);
    private readonly ILogger _log = log.ForContext<PeerVersions>();
    private readonly ConcurrentDictionary<ulong, string> _reported = [];
    private HashSet<ulong>? _reportedWithoutV2;

    /// <summary>
    /// Returns the minor version of each member, starting with this one. A member that does not respond yields null.
    /// </summary>
    public async Task<IReadOnlyList<Version?>> AskAsync(CancellationToken cancellation)
    {
        (Member Member, string? Release)[] answers = await AskOthersAsync(cancellation).ConfigureAwait(false);
        foreach ((Member member, string? release) in answers)
        {
            if (EtcdVersion.IsTooOld(release) && _reported.TryAdd(member.Id, release!))
                _log.Error("{Reason:l}", IncompatibleMemberException.Describe(member, release!));
            else if (EtcdVersion.IsLenient(release) && _reported.TryAdd(member.Id, release!))
                _log.Warning(
                    "member {RemotePeerId:x} runs etcd {Release:l}, which allows transactions that other releases "
                    + "reject; with authentication enabled the members' data can diverge: upgrade it to 3.5.30, "
                    + "3.6.11 or later", member.Id, release);
        }
        return Releases(answers);
    }

    /// <summary>
    /// Returns the learner limit for an addition. Until the version of a new cluster is decided, only the members' own
    /// versions show that one of them is etcd 3.5, which would reject a second learner that the others accept.
    /// </summary>
    public async Task<int> FindLearnerLimitAsync(CancellationToken cancellation)
    {
        bool hasEtcd35 = !IsDecided && members.LearnerLimit > 1
            && Releases(await AskOthersAsync(cancellation).ConfigureAwait(false)).Contains(new Version(3, 5));
        return hasEtcd35 ? 1 : members.LearnerLimit;
    }

    /// <summary>
    /// Logs one warning for each member that cannot apply v2 requests. Call it only if the v2 store is in use. Calls
    /// must not overlap.
    /// </summary>
    public async Task ReportMembersWithoutV2Async(CancellationToken cancellation)
    {
        if (client() is not { } link)
            return;
        HashSet<ulong> reported = _reportedWithoutV2 ??= [];
        foreach (Member member in members.Members)
        {
            if (member.Id == self || reported.Contains(member.Id))
                continue;
            if (await link.AskV2SupportAsync(member.Id, cancellation).ConfigureAwait(false) != V2Support.Unsupported)
                continue;
            reported.Add(member.Id);
            _log.Warning(
                "member {RemotePeerId:x} cannot apply v2 requests, but this cluster uses the v2 API; etcd 3.6 and "
                + "later crash on v2 writes: replace it with etcd 3.5 or EtcdNet", member.Id);
        }
    }

    /// <summary>
    /// Waits until there is a leader and this member is in the member list. While there is no leader, it checks the
    /// peers' versions repeatedly, because an outdated peer may be preventing the election. An initial member of a new
    /// cluster cannot learn those versions any earlier.
    /// </summary>
    /// <exception cref="IncompatibleMemberException">
    /// A peer is too old, and this member is new to the cluster.
    /// </exception>
    public async Task WaitForClusterAsync(Task leaderKnown, CancellationToken cancellation)
    {
        while (!leaderKnown.IsCompleted)
        {
            if (!HasJoined)
                ThrowIfTooOld(await AskOthersAsync(cancellation).ConfigureAwait(false));
            await Task.WhenAny(leaderKnown, Task.Delay(s_interval, time, cancellation)).ConfigureAwait(false);
            cancellation.ThrowIfCancellationRequested();
        }
        while (members.Find(self) is null)
            await Task.Delay(s_poll, time, cancellation).ConfigureAwait(false);
    }

    /// <summary>
    /// Builds the request that publishes this member's name and client URLs, in a format that every member understands.
    /// </summary>
    /// <exception cref="IncompatibleMemberException">
    /// A peer is too old, and this member is new to the cluster.
    /// </exception>
    public async Task<InternalRaftRequest> AttributesAsync(string name, IReadOnlyList<string> clientUrls, CancellationToken cancellation)
    {
        var request = new InternalRaftRequest
        {
            ClusterMemberAttrSet = new ClusterMemberAttrSetRequest
            {
                MemberID = self,
                MemberAttributes = new Attributes { Name = name, ClientUrls = { clientUrls } },
            },
        };
        if (!IsDecided)
        {
            (Member, string?)[] others = await AskOthersAsync(cancellation).ConfigureAwait(false);
            ThrowIfTooOld(others);
            if (NeedV2(Releases(others)))
                request.V2 = Put(MemberJson.AttributesPath(self), MemberJson.WriteAttributes(name, clientUrls));
        }
        return request;
    }

    /// <summary>Builds the request that sets the cluster version, in a format that every member understands.</summary>
    /// <param name="version">The version to set.</param>
    /// <param name="releases">The result of <see cref="AskAsync"/>.</param>
    public InternalRaftRequest ClusterVersion(string version, IReadOnlyList<Version?> releases) => new()
    {
        ClusterVersionSet = new ClusterVersionSetRequest { Ver = version },
        V2 = !IsDecided && NeedV2(releases) ? Put("/0/version", version) : null,
    };

    /// <summary>Whether the cluster version is at least 3.5, which rules out older members.</summary>
    private bool IsDecided => EtcdVersion.Minor(members.ClusterVersion) >= Oldest;

    /// <summary>
    /// Returns whether a request that sets member attributes or the cluster version must also carry the equivalent v2
    /// store write. That is the case if any member is older than 3.5 or did not respond, and so could run any version.
    /// Given both forms, etcd up to 3.6 applies only the v2 form, and 3.7 only the v3 form.
    /// </summary>
    private static bool NeedV2(IReadOnlyList<Version?> releases) => !releases.All(static release => release >= Oldest);

    private Version?[] Releases((Member Member, string? Release)[] others) =>
    [
        EtcdVersion.Minor(EtcdVersion.ServerIn(members.ClusterVersion)),
        .. others.Select(static other => EtcdVersion.Minor(other.Release)),
    ];

    /// <summary>
    /// Whether this member has published its client URLs. Such a member does not stop when a peer is too old, because
    /// the cluster may need it for a quorum. It only avoids that peer.
    /// </summary>
    private bool HasJoined => members.Find(self) is { ClientUrls.Count: > 0 };

    private void ThrowIfTooOld((Member Member, string? Release)[] others)
    {
        if (HasJoined)
            return;
        foreach ((Member member, string? release) in others)
        {
            if (EtcdVersion.IsTooOld(release))
                throw new IncompatibleMemberException(member, release!);
        }
    }

    private static Request Put(string path, string value) => new() { Method = "PUT", Path = path, Val = value };

    private Task<(Member Member, string? Release)[]> AskOthersAsync(CancellationToken cancellation)
    {
        return Task.WhenAll(members.Members.Where(member => member.Id != self).Select(AskOneAsync));

        async Task<(Member, string?)> AskOneAsync(Member member) =>
            (member, client() is { } link ? await link.AskServerVersionAsync(member.Id, cancellation).ConfigureAwait(false) : null);
    }
}

/// <summary>Thrown when a peer runs an etcd version that would crash on the entries that EtcdNet writes.</summary>
public sealed class IncompatibleMemberException(Member member, string release) : Exception(Describe(member, release))
{
    internal static string Describe(Member member, string release) =>
        $"member {member.Id:x} ({string.Join(", ", member.PeerUrls)}) runs etcd {release}; EtcdNet needs {EtcdVersion.OldestPeer} or later on every member: upgrade it first";
}
