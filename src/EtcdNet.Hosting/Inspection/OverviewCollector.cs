using EtcdNet.Configuration.Flags;
using EtcdNet.Core;
using EtcdNet.Core.Services;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Peer.Transport;
using EtcdNet.Peer.Wire;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Hosting.Inspection;

/// <summary>
/// Collects the reports of all members through the peer port and examines them. It needs no leader. Thread-safe.
/// </summary>
/// <param name="member">This member.</param>
/// <param name="local">Creates this member's report.</param>
/// <param name="transport">Connects to the other members.</param>
/// <param name="time">The clock.</param>
/// <param name="stopping">Signals that the member is stopping.</param>
internal sealed class OverviewCollector(
    RunningMember member, LocalReporter local, PeerTransport transport, TimeProvider time, CancellationToken stopping)
{
    private static readonly TimeSpan s_peerTimeout = TimeSpan.FromSeconds(2);

    private readonly PeerReportClient _reports = new(transport);
    private readonly PeerClient _hashes = new(transport);
    private readonly Lock _gate = new();
    private Task<OverviewResponse>? _withoutHashes;
    private Task<OverviewResponse>? _withHashes;

    /// <summary>Starts a collection, or joins the one in progress. The response is shared: do not modify it.</summary>
    /// <exception cref="EtcdException">Stopped, UserEmpty.</exception>
    public Task<OverviewResponse> GetAsync(bool compareHashes)
    {
        lock (_gate)
        {
            Task<OverviewResponse>? last = compareHashes ? _withHashes : _withoutHashes;
            if (last is { IsCompleted: false })
                return last;
            Task<OverviewResponse> started = Task.Run(() => CollectAsync(compareHashes), CancellationToken.None);
            return compareHashes ? (_withHashes = started) : (_withoutHashes = started);
        }
    }

    /// <summary>Waits for the collections in progress, which may outlive their callers and read the store.</summary>
    public async Task DrainAsync()
    {
        Task both;
        lock (_gate)
            both = Task.WhenAll(_withoutHashes ?? Task.CompletedTask, _withHashes ?? Task.CompletedTask);
        await both.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task<OverviewResponse> CollectAsync(bool compareHashes)
    {
        MemberReport[] members = await Task.WhenAll(
            member.Machine.Members.Members.Select(ClusterService.ToMessage).Select(ObserveAsync)).ConfigureAwait(false);
        if (compareHashes)
        {
            long revision = CommonRevision(members);
            members = await Task.WhenAll(members.Select(each => AddHashAsync(each, revision))).ConfigureAwait(false);
        }
        // A shutdown cancels the requests, which would make healthy members appear unreachable.
        if (stopping.IsCancellationRequested)
            throw EtcdError.Stopped.ToException();
        // Where certificates are required, they identify the user of a suggested command.
        bool needsUser = member.Administration.IsAuthEnabled
            && members.All(static each => each.RequiresClientCertificate != true);
        var report = new ClusterReport(
            WallClock.Now(time), member.Status.Current.ClusterId, members, new FlagMentions())
        {
            IsFromPeerPorts = true,
            ConnectionFlags = needsUser ? ["--user", "root"] : [],
            Alarms = [.. member.Machine.Alarms.Get(AlarmType.None)],
            IsAuthEnabled = member.Administration.IsAuthEnabled,
            CompactRevision = member.Machine.Store.CompactRevision,
        };
        var response = new OverviewResponse { ClusterId = report.ClusterId };
        response.Members.AddRange(ClusterSummary.Of(report));
        response.Findings.AddRange(Doctor.Examine(report));
        return response;
    }

    private async Task<MemberReport> ObserveAsync(Member entry)
    {
        PeerObservation seen;
        if (IsLocal(entry))
        {
            PeerReport own = await local.ReportAsync().ConfigureAwait(false);
            seen = new(true, null) { Report = own, EtcdNetVersion = own.Version, ClockOffset = TimeSpan.Zero };
        }
        else
        {
            seen = await _reports.ObserveAsync(entry.ID, s_peerTimeout, stopping).ConfigureAwait(false);
            // This member has missed the enabling of authentication, so it has not authorized the caller.
            if (seen.Report is { IsAuthEnabled: true } peer && !member.Administration.IsAuthEnabled
                && peer.Status.RaftAppliedIndex > member.Status.Current.AppliedIndex)
                throw EtcdError.UserEmpty.ToException();
        }
        return new MemberReport(entry)
        {
            Status = seen.Report?.Status,
            IsReachable = seen.IsReachable,
            Error = seen.Error,
            EtcdNetVersion = seen.EtcdNetVersion,
            EtcdVersion = seen.EtcdVersion,
            Metrics = seen.Report is { } report ? MetricSet.Parse(report.Metrics) : null,
            Clock = seen.ClockOffset is { } offset ? new ClockOffset(offset, seen.ClockUncertainty) : null,
            RequiresClientCertificate = seen.Report?.RequiresClientCertificate,
            Settings = seen.Report?.Settings,
            IsDisplaced = seen.IsOtherServer,
            IsV2Open = seen.Report is { ServesV2: false } or { RequiresClientCertificate: true } ? false : null,
        };
    }

    /// <summary>
    /// Returns the newest revision that all members have reached, ignoring members that lag behind the last compaction.
    /// </summary>
    private long CommonRevision(MemberReport[] members)
    {
        long compacted = member.Machine.Store.CompactRevision;
        long common = member.Machine.Store.CurrentRevision;
        foreach (MemberReport each in members)
        {
            if (each.Status?.Header.Revision is { } revision && revision > compacted && !each.IsStalled())
                common = Math.Min(common, revision);
        }
        return common;
    }

    private async Task<MemberReport> AddHashAsync(MemberReport report, long revision)
    {
        if (!report.IsReachable || report.IsStalled())
            return report;
        try
        {
            HashKVResponse? hash = IsLocal(report.Member)
                ? await member.Receiver.HashKvAsync(revision, stopping).ConfigureAwait(false)
                : await AskHashAsync(report.Member.ID, revision).ConfigureAwait(false);
            return report with { Hash = hash };
        }
        catch (Exception error) when (error is EtcdException or OperationCanceledException)
        {
            // The revision was compacted in the meantime, or this member is stopping.
            return report;
        }
    }

    private async Task<HashKVResponse?> AskHashAsync(ulong peer, long revision)
    {
        if (await _hashes.AskHashAsync(peer, revision, stopping).ConfigureAwait(false) is not { } hash)
            return null;
        return new HashKVResponse
        {
            Header = new ResponseHeader { Revision = hash.CurrentRevision },
            Hash = hash.Hash,
            CompactRevision = hash.CompactRevision,
            HashRevision = revision,
        };
    }

    private bool IsLocal(Member entry) => entry.ID == member.Status.Current.MemberId;
}
