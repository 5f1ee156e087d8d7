using EtcdNet.Api.Rpc;
using EtcdNet.Configuration;
using EtcdNet.Core;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Metrics;
using EtcdNet.Core.Services;
using EtcdNet.Core.Serving;
using EtcdNet.Operations.Backups;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Inspection;
using Google.Protobuf;

namespace EtcdNet.Hosting.Inspection;

/// <summary>
/// Implements the methods of etcdnetpb.Inspection that describe the member and its cluster. They must work without a
/// leader, so they authorize against this member's own auth state, as Status and Snapshot do.
/// </summary>
/// <param name="name">The member's name.</param>
/// <param name="member">The member.</param>
/// <param name="overview">Collects the state of the cluster.</param>
/// <param name="settings">Reports the member's settings and files.</param>
/// <param name="backups">Lists the member's backups.</param>
/// <param name="clients">The connected clients.</param>
/// <param name="disk">The fsync metrics.</param>
/// <param name="time">The clock.</param>
internal sealed class InspectionService(
    string name, RunningMember member, OverviewCollector overview, SettingsReporter settings, BackupListing backups,
    ClientRegistry clients, DiskMetrics disk, TimeProvider time)
{
    // This is shorter than the default timeout of doctor, so that it learns why there is no result.
    private static readonly TimeSpan s_settingsTimeout = TimeSpan.FromSeconds(4);

    /// <summary>Describes the caller, and the member too if the caller may call Status.</summary>
    /// <exception cref="StateMachine.Errors.EtcdException">InvalidAuthToken, AuthOldRevision.</exception>
    public async ValueTask<SessionResponse> SessionAsync(SessionRequest request, CallContext call)
    {
        if (member.Serving.State.HasFlag(ServingState.Joining))
            return new SessionResponse { AuthEnabled = true };
        Caller caller = await member.IdentifyAsync(call).ConfigureAwait(false);
        AuthView auth = member.Machine.Auth.View;
        var response = new SessionResponse { AuthEnabled = auth.Enabled };
        if (auth.Enabled && caller.IsAnonymous)
            return response;
        response.User = caller.Name;
        response.IsAdmin = auth.IsAdmin(caller);
        response.MemberName = name;
        response.Version = Versions.EtcdNet;
        response.HasLeader = member.Status.Leader != 0;
        response.IsLearner = member.Status.IsLearner;
        response.AssignedRole = (member.View.Options.Consensus.Role, response.IsLearner) switch
        {
            (MemberRole.Replica, true) => "replica",
            (MemberRole.Arbiter, false) => "arbiter",
            _ => "",
        };
        // An inherited ID continues the history that had none.
        response.History = member.View.History is { IsInherited: false, Id: var id } ? id : 0;
        response.OtherUrls.AddRange(member.Machine.Members.Members.Select(ClusterService.ToMessage)
            .Where(other => other.ID != member.Status.Current.MemberId).SelectMany(static other => other.ClientURLs));
        if (request.HasPrefix)
        {
            response.Readable.AddRange(KeySelection.Of(request.Prefix.Memory, auth, caller).Ranges.Select(static part =>
                new WatchedRange { Key = ByteString.CopyFrom(part.Key), RangeEnd = ByteString.CopyFrom(part.End) }));
        }
        return response;
    }

    public async ValueTask<OverviewResponse> OverviewAsync(OverviewRequest request, CallContext call)
    {
        await member.Administration.RequireAdminAsync(call).ConfigureAwait(false);
        OverviewResponse response =
            await overview.GetAsync(request.CompareHashes).WaitAsync(call.Cancellation).ConfigureAwait(false);
        // Authentication may have been enabled in the meantime.
        await member.Administration.RequireAdminAsync(call).ConfigureAwait(false);
        return response;
    }

    public async ValueTask<ActivityResponse> ActivityAsync(CallContext call)
    {
        await member.Administration.RequireAdminAsync(call).ConfigureAwait(false);
        (long requests, double seconds) = clients.Totals;
        return new ActivityResponse
        {
            Time = WallClock.Now(time).ToUnixTimeMilliseconds(),
            Requests = requests,
            RequestSeconds = seconds,
            Fsyncs = disk.WalFsync.Count,
            FsyncSeconds = disk.WalFsync.Sum,
        };
    }

    public async ValueTask<ClientsResponse> ClientsAsync(CallContext call)
    {
        await member.Administration.RequireAdminAsync(call).ConfigureAwait(false);
        return clients.Describe();
    }

    public async ValueTask<BackupsResponse> BackupsAsync(CallContext call)
    {
        await member.Administration.RequireAdminAsync(call).ConfigureAwait(false);
        return await backups.DescribeAsync(call.Cancellation).ConfigureAwait(false);
    }

    public async ValueTask<SettingsResponse> SettingsAsync(CallContext call)
    {
        await member.Administration.RequireAdminAsync(call).ConfigureAwait(false);
        return await settings.GetAsync(TimeSpan.Zero, s_settingsTimeout).WaitAsync(call.Cancellation)
            .ConfigureAwait(false);
    }

    /// <inheritdoc cref="OverviewCollector.DrainAsync"/>
    public Task DrainAsync() => overview.DrainAsync();
}
