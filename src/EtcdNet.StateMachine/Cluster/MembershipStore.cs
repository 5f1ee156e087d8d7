using System.Text.Json;
using EtcdNet.Protocol.Raftpb;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.StateMachine.Cluster;

/// <summary>
/// Holds the current and removed members and the cluster version. Only the applier thread modifies it. Every property
/// returns an immutable value that any thread may read.
/// </summary>
/// <param name="maxLearners">The value of --max-learners. An entry that contains a limit overrides it.</param>
public sealed class MembershipStore(int maxLearners = MembershipStore.DefaultMaxLearners)
{
    /// <summary>Default of <c>--max-learners</c>.</summary>
    public const int DefaultMaxLearners = 1;

    private Member[] _members = [];
    private ulong[] _removed = [];
    private string _clusterVersion = "";
    private string? _downgradeTarget;

    /// <summary>The current members, sorted by ID.</summary>
    public IReadOnlyList<Member> Members => Volatile.Read(ref _members);

    /// <summary>The IDs of removed members in ascending order. These IDs can never rejoin.</summary>
    public IReadOnlyList<ulong> Removed => Volatile.Read(ref _removed);

    /// <summary>The cluster version, such as "3.6.0"; empty until it has been decided.</summary>
    public string ClusterVersion => Volatile.Read(ref _clusterVersion);

    /// <summary>The target version of the downgrade in progress, or null if there is no downgrade.</summary>
    public string? DowngradeTarget => Volatile.Read(ref _downgradeTarget);

    /// <summary>This member's learner limit. etcd 3.5 has no flag for it, and accepts only one learner.</summary>
    public int LearnerLimit =>
        ClusterVersion.StartsWith("3.5.", StringComparison.Ordinal) ? Math.Min(1, maxLearners) : maxLearners;

    /// <summary>Returns the member with the given ID, or null.</summary>
    public Member? Find(ulong id) => Array.Find(Volatile.Read(ref _members), member => member.Id == id);

    /// <summary>
    /// Validates a configuration change against the current state. Returns the error, or null if it is valid.
    /// </summary>
    public EtcdError? Validate(ConfChange change)
    {
        if (_removed.Contains(change.NodeId))
            return EtcdError.MemberNotFound;
        Member? known = Find(change.NodeId);
        switch (change.Type)
        {
            case ConfChangeType.ConfChangeAddNode or ConfChangeType.ConfChangeAddLearnerNode:
                return ValidateAdd(change, known);
            case ConfChangeType.ConfChangeRemoveNode:
                return known is null ? EtcdError.MemberNotFound : null;
            case ConfChangeType.ConfChangeUpdateNode:
                if (known is null)
                    return EtcdError.MemberNotFound;
                return ReadContext(change) is { } update ? ValidateUrls(update.Member, except: change.NodeId) : EtcdError.MemberBadURLs;
            default:
                return EtcdError.MemberBadURLs;
        }
    }

    /// <summary>
    /// Validates a group of changes, each against the result of the previous ones. Returns the first error, or null.
    /// </summary>
    public EtcdError? Validate(IReadOnlyList<ConfChange> changes)
    {
        var trial = new MembershipStore(maxLearners);
        trial.Adopt(this);
        foreach (ConfChange change in changes)
        {
            if (trial.Validate(change) is { } error)
                return error;
            trial.Apply(change);
        }
        return null;
    }

    /// <summary>Returns why a new learner's URLs or the learner limit prevent its addition, or null.</summary>
    public EtcdError? ValidateLearner(Member learner, int limit) => ValidateUrls(learner, except: 0)
        ?? (Members.Count(static member => member.IsLearner) >= limit ? EtcdError.TooManyLearners : null);

    /// <summary>Returns a copy to which the valid ones of several groups of changes are applied.</summary>
    public MembershipStore After(IEnumerable<IReadOnlyList<ConfChange>> groups)
    {
        var copy = new MembershipStore(maxLearners);
        copy.Adopt(this);
        foreach (IReadOnlyList<ConfChange> group in groups)
        {
            foreach (ConfChange change in copy.Validate(group) is null ? group : [])
                copy.Apply(change);
        }
        return copy;
    }

    /// <summary>Applies a change that has passed validation.</summary>
    internal void Apply(ConfChange change)
    {
        if (change.Type == ConfChangeType.ConfChangeRemoveNode)
        {
            Replace(change.NodeId, null);
            Volatile.Write(ref _removed, [.. _removed.Append(change.NodeId).Order()]);
            return;
        }
        (Member member, bool isPromote, _) = ReadContext(change)!.Value;
        Member? known = Find(change.NodeId);
        if (change.Type == ConfChangeType.ConfChangeUpdateNode)
            Replace(change.NodeId, known! with { PeerUrls = member.PeerUrls });
        else if (isPromote)
            Replace(change.NodeId, known! with { IsLearner = false });
        else
            Replace(change.NodeId, member with { Id = change.NodeId });
    }

    /// <summary>
    /// Sets the name and client URLs that a member publishes at startup. Does nothing if the member has since been
    /// removed.
    /// </summary>
    internal void SetAttributes(ulong id, string name, IEnumerable<string> clientUrls)
    {
        if (Find(id) is { } member)
            Replace(id, member with { Name = name, ClientUrls = [.. clientUrls] });
    }

    internal void SetClusterVersion(string version) => Volatile.Write(ref _clusterVersion, version);

    internal void SetDowngrade(string? target) => Volatile.Write(ref _downgradeTarget, target);

    internal void Restore(IEnumerable<Member> members, IEnumerable<ulong> removed)
    {
        Volatile.Write(ref _members, [.. members.OrderBy(static member => member.Id)]);
        Volatile.Write(ref _removed, [.. removed.Order()]);
    }

    internal void Adopt(MembershipStore other)
    {
        Volatile.Write(ref _members, other._members);
        Volatile.Write(ref _removed, other._removed);
        SetClusterVersion(other.ClusterVersion);
        SetDowngrade(other.DowngradeTarget);
    }

    private EtcdError? ValidateAdd(ConfChange change, Member? known)
    {
        if (ReadContext(change) is not { } context)
            return EtcdError.MemberBadURLs;
        if (context.IsPromote)
            return known is null ? EtcdError.MemberNotFound : known.IsLearner ? null : EtcdError.MemberNotLearner;
        if (known is not null)
            return EtcdError.MemberExist;
        bool isLearner = context.Member.IsLearner && change.Type == ConfChangeType.ConfChangeAddLearnerNode;
        return isLearner
            ? ValidateLearner(context.Member, context.LearnerLimit ?? LearnerLimit)
            : ValidateUrls(context.Member, except: 0);
    }

    private EtcdError? ValidateUrls(Member wanted, ulong except) =>
        Members.Any(member => member.Id != except && member.PeerUrls.Intersect(wanted.PeerUrls).Any())
            ? EtcdError.PeerURLExist
            : null;

    private static (Member Member, bool IsPromote, int? LearnerLimit)? ReadContext(ConfChange change)
    {
        try
        {
            return MemberJson.ReadContext(change.Context.Memory);
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private void Replace(ulong id, Member? member)
    {
        IEnumerable<Member> others = _members.Where(other => other.Id != id);
        Volatile.Write(ref _members, [.. (member is null ? others : others.Append(member)).OrderBy(static other => other.Id)]);
    }
}
