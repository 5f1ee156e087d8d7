using System.Text.Json;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Leases;
using EtcdNet.StateMachine.Txn;

namespace EtcdNet.StateMachine;

/// <summary>Checks requests against alarms and permissions, and dispatches them to their handlers.</summary>
public sealed partial class StateMachine
{
    /// <summary>
    /// Returns true for read-only requests, which a member can skip if no local client is waiting for them.
    /// </summary>
    private static bool IsRead(InternalRaftRequest request) =>
        request.Range is not null || request.AuthStatus is not null || request.AuthUserGet is not null || request.AuthUserList is not null
        || request.AuthRoleGet is not null || request.AuthRoleList is not null;

    private ApplyResult Dispatch(ulong index, InternalRaftRequest request, bool isAwaited)
    {
        if (!isAwaited && IsRead(request))
            return default;
        Caller caller = request.Header is { } header
            ? new Caller(header.Username, header.AuthRevision) : Caller.Anonymous;
        if (RequestPermissions.NeedAdmin(request))
            Auth.View.CheckAdmin(caller);
        ThrowIfAlarmed(request);
        RequestPermissions.Check(Auth.View.ForEntries, caller, Leases, request);
        if (request.Put is not null)
            return ApplyResult.Of(Txns.Put(request.Put, isAwaited));
        if (request.Txn is not null)
            return ApplyResult.Of(Txns.Txn(request.Txn, isAwaited));
        if (request.DeleteRange is not null)
            return ApplyResult.Of(Txns.DeleteRange(request.DeleteRange, isAwaited));
        if (request.Range is not null)
            return ApplyResult.Of(Store.Ranges.Range(request.Range, Store.WorkingView()));
        if (request.Compaction is not null)
            return Compact(request.Compaction);
        return DispatchLease(request) ?? DispatchCluster(index, request) ?? DispatchAuth(index, caller, request)
            ?? throw new UnknownEntryException(index, "it contains no known request type");
    }

    private ApplyResult? DispatchLease(InternalRaftRequest request)
    {
        if (request.LeaseGrant is { } grant)
        {
            Lease lease = Leases.Grant(grant.ID, grant.TTL);
            return ApplyResult.Of(new LeaseGrantResponse { Header = Header(), ID = lease.Id, TTL = lease.Ttl });
        }
        if (request.LeaseRevoke is { } revoke)
        {
            if (!Leases.Contains(revoke.ID))
                throw EtcdError.LeaseNotFound.ToException();
            ReadOnlyMemory<byte>[] keys = Leases.KeysOf(revoke.ID);
            Txns.DeleteKeys(keys);
            Leases.Remove(revoke.ID);
            return ApplyResult.Of(new LeaseRevokeResponse { Header = Header(), DeletedKeys = keys });
        }
        if (request.LeaseCheckpoint is { } checkpoint)
        {
            foreach (LeaseCheckpoint lease in checkpoint.Checkpoints)
                Leases.Checkpoint(lease.ID, lease.RemainingTTL);
            return default(ApplyResult);
        }
        return null;
    }

    private ApplyResult? DispatchCluster(ulong index, InternalRaftRequest request)
    {
        if (request.Alarm is { } alarm)
            return ApplyResult.Of(ApplyAlarm(alarm));
        if (request.ClusterVersionSet is { } version)
            SetClusterVersion(version.Ver);
        else if (request.ClusterMemberAttrSet is { } attributes)
            SetAttributes(
                attributes.MemberID, attributes.MemberAttributes?.Name ?? "", attributes.MemberAttributes?.ClientUrls ?? []);
        else if (request.DowngradeInfoSet is { } downgrade)
            Members.SetDowngrade(downgrade.Enabled ? downgrade.Ver : null);
        else if (request.V2 is { } old)
            return ApplyV2Request(index, old);
        else if (request.DowngradeVersionTest is null)
            return null;
        return default(ApplyResult);
    }

    private ResponseHeader Header() => new() { Revision = Store.WorkingRevision };

    private ApplyResult Compact(CompactionRequest request)
    {
        Store.ScheduleCompaction(request.Revision);
        return ApplyResult.Of(new CompactionResponse { Header = Header() });
    }

    private AlarmResponse ApplyAlarm(AlarmRequest request)
    {
        var response = new AlarmResponse { Header = Header() };
        switch (request.Action)
        {
            case AlarmRequest.Types.AlarmAction.Get:
                response.Alarms.AddRange(Alarms.Get(request.Alarm));
                break;
            case AlarmRequest.Types.AlarmAction.Activate when request.Alarm != AlarmType.None:
                Alarms.Activate(request.MemberID, request.Alarm);
                response.Alarms.Add(new AlarmMember { MemberID = request.MemberID, Alarm = request.Alarm });
                break;
            case AlarmRequest.Types.AlarmAction.Deactivate when Alarms.Deactivate(request.MemberID, request.Alarm):
                response.Alarms.Add(new AlarmMember { MemberID = request.MemberID, Alarm = request.Alarm });
                break;
        }
        return response;
    }

    /// <summary>
    /// Rejects requests that an alarm blocks. CORRUPT blocks requests that read or modify data; NOSPACE blocks only
    /// requests that use more space.
    /// </summary>
    private void ThrowIfAlarmed(InternalRaftRequest request)
    {
        if (Alarms.HasCorrupt
            && (request.Put is not null || request.Txn is not null || request.DeleteRange is not null || request.Range is not null
                || request.Compaction is not null || request.LeaseGrant is not null || request.LeaseRevoke is not null))
            throw EtcdError.Corrupt.ToException();
        if (Alarms.HasNoSpace
            && (request.Put is not null || request.LeaseGrant is not null
                || (request.Txn is not null && RequestChecks.HasPut(request.Txn))))
            throw EtcdError.NoSpace.ToException();
    }

    private void SetClusterVersion(string version)
    {
        Members.SetClusterVersion(version);
        V2.CountMembershipWrites(1);
    }

    private void SetAttributes(ulong id, string name, IEnumerable<string> clientUrls)
    {
        if (Members.Find(id) is null)
            return;
        Members.SetAttributes(id, name, clientUrls);
        V2.CountMembershipWrites(1);
    }

    /// <summary>
    /// Applies a v2 API request. etcd 3.5 and earlier use paths under /0 to publish member attributes and the cluster
    /// version. All other paths belong to the v2 store.
    /// </summary>
    private ApplyResult ApplyV2Request(ulong index, Request request)
    {
        if (!request.Path.StartsWith("/0/", StringComparison.Ordinal))
            return new ApplyResult(V2.Apply(request), null);
        if (request.Method == "PUT" && request.Path == "/0/version")
            SetClusterVersion(request.Val);
        else if (request.Method == "PUT" && Cluster.MemberJson.ReadAttributesPath(request.Path) is { } id)
            ApplyV2Attributes(index, id, request.Val);
        else
            throw new UnknownEntryException(index, $"{request.Method} {request.Path}");
        return default;
    }

    private void ApplyV2Attributes(ulong index, ulong id, string json)
    {
        try
        {
            Cluster.Member attributes = Cluster.MemberJson.Read(json);
            SetAttributes(id, attributes.Name, attributes.ClientUrls);
        }
        catch (JsonException)
        {
            throw new UnknownEntryException(index, $"the attributes of member {id:x} are not JSON: {json}");
        }
    }
}
