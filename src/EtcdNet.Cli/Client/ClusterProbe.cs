using System.Globalization;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Runtime;
using Grpc.Core;
using Metadata = Grpc.Core.Metadata;

namespace EtcdNet.Cli.Client;

/// <summary>
/// Discovers the members of an etcd or EtcdNet cluster and measures them in parallel. It uses only etcd's API and
/// metrics, and works without a quorum.
/// </summary>
internal sealed class ClusterProbe : IDisposable
{
    private readonly ClientOptions _options;
    private readonly List<EndpointProbe> _probes = [];

    // The time precedes all measurements, so that a slow probe cannot make a backup look older than it is.
    private readonly DateTimeOffset _time = WallClock.Now();
    private MemberListResponse? _list;
    private List<EndpointProbe> _proxies = [];
    private Metadata? _token;
    private bool? _hasQuorum;

    private ClusterProbe(ClientOptions options) => _options = options;

    private ulong ClusterId => _list?.Header?.ClusterId ?? _probes.Find(static p => p.ClusterId != 0)?.ClusterId ?? 0;

    /// <summary>Measures each member once.</summary>
    /// <exception cref="RpcException">The user or password is wrong.</exception>
    public static async Task<ClusterReport> StatusAsync(ClientOptions options)
    {
        using var probe = new ClusterProbe(options);
        await probe.DiscoverAsync().ConfigureAwait(false);
        return probe.Report();
    }

    /// <summary>Measures each member, and again if the members differ.</summary>
    /// <exception cref="RpcException">The user or password is wrong.</exception>
    public static async Task<ClusterReport> CompareAsync(ClientOptions options)
    {
        using var probe = new ClusterProbe(options);
        await probe.DiscoverAsync().ConfigureAwait(false);
        await probe.RecheckAsync().ConfigureAwait(false);
        return probe.Report();
    }

    /// <summary>Collects what the doctor needs.</summary>
    /// <param name="options">The client options.</param>
    /// <param name="hashTimeout">The timeout of hashing the store; null to skip it.</param>
    /// <exception cref="RpcException">The user or password is wrong.</exception>
    public static async Task<ClusterReport> ExamineAsync(ClientOptions options, TimeSpan? hashTimeout)
    {
        using var probe = new ClusterProbe(options);
        await probe.DiscoverAsync().ConfigureAwait(false);
        EndpointProbe[] members = probe.Responders();
        // A member whose file system responds slowly exports the free space that it measured for the previous scrape.
        if (probe.Report() is { Alarms.Count: > 0 } first && !SpaceChecks.IsShort(first))
            await Task.WhenAll(members.Select(static member => member.ObserveAsync())).ConfigureAwait(false);
        EndpointProbe[] readers = Array.FindAll(members, static member => member.ServesReads);
        await Task.WhenAll(members.Select(static member => member.TryAnonymousAsync())
            .Concat(members.Select(static member => member.ReadSettingsAsync()))
            .Concat(probe.Members().Select(each => probe.ProbeOf(each)?.ReadPeerCertificateAsync(each)).OfType<Task>())
            .Append(probe.ConfirmQuorumAsync(readers))).ConfigureAwait(false);
        // A stalled member would use up the long timeouts that follow. A diverged one rejects only reads.
        EndpointProbe[] working = Array.FindAll(readers, static reader => reader.Report(new Member()) is var member
            && !member.IsStalled() && (member.CanRead != false || member.IsDiverged()));
        string? hashError = "--skip-hash is set";
        if (hashTimeout is { } timeout)
            hashError = await probe.HashAsync(working, timeout).ConfigureAwait(false);
        ClusterReport report = probe.Report() with { HashError = hashError };
        if (!SpaceChecks.IsShort(report) || Array.Find(working, static one => one.CanRead == true) is not { } reader)
            return report;
        // During an alarm, there are no writes that a replay could delay.
        return report with
        {
            HistoryShare = await reader.MeasureHistoryAsync(
                mayReplay: report.Alarms.Count > 0 && hashTimeout is not null, hashTimeout ?? options.RequestTimeout)
                .ConfigureAwait(false),
        };
    }

    /// <summary>
    /// Parses an alarm in the errors of a status, such as <c>memberID:1 alarm:NOSPACE</c>; null for other errors.
    /// Unlike the Alarm call, the status needs no quorum.
    /// </summary>
    public static AlarmMember? ParseAlarm(string error)
    {
        string[] words = error.Split([' ', ':'], StringSplitOptions.RemoveEmptyEntries);
        if (words is not [.., "alarm", "NOSPACE" or "CORRUPT"])
            return null;
        var alarm = new AlarmMember { Alarm = words[^1] == "CORRUPT" ? AlarmType.Corrupt : AlarmType.Nospace };
        if (words[0] == "memberID" && ulong.TryParse(words[1], CultureInfo.InvariantCulture, out ulong id))
            alarm.MemberID = id;
        return alarm;
    }

    /// <inheritdoc/>
    public void Dispose() => _probes.Union(_proxies).ToList().ForEach(static probe => probe.Dispose());

    private async Task DiscoverAsync()
    {
        foreach (EtcdUrl url in _options.Endpoints.Distinct())
            _probes.Add(new EndpointProbe(url, _options));
        await LogInAsync().ConfigureAwait(false);
        await Task.WhenAll(_probes.Select(static probe => probe.ObserveAsync())).ConfigureAwait(false);
        _proxies = _probes.FindAll(static probe => probe.IsProxy);
        _probes.RemoveAll(static probe => probe.IsProxy);
        if (_proxies.Count > 0 && _probes.Count == 0)
            throw GrpcProxy.Error();
        // A member without a leader may have an outdated list.
        _list = (_probes.Find(static probe => probe is { MemberList: not null, Status.Leader: not 0 })
            ?? _probes.Find(static probe => probe.MemberList is not null))?.MemberList;
        if (_list is null)
            return;
        int given = _probes.Count;
        bool needsTls = _options.Endpoints.Any(static url => url.IsTls);
        foreach (string text in _list.Members.Where(member => Identified(member) is null).SelectMany(m => m.ClientURLs))
        {
            if (EtcdUrl.TryParseList([text], out IReadOnlyList<EtcdUrl> urls) is not null || urls is not [var url]
                || EndpointAddress.Of(url) is null || (url.IsUnix && !url.HasUsablePath)
                || _probes.Exists(probe => probe.Url.Text == url.Text))
            {
                continue;
            }
            var discovered = new EndpointProbe(url, _options);
            _probes.Add(discovered);
            if (_token is { Count: > 0 } && needsTls && !url.IsTls)
                discovered.NoCredentials = $"the token is not sent to {url}, which does not use TLS";
            else
                discovered.Headers = _token ?? [];
        }
        await Task.WhenAll(_probes.Skip(given).Select(static probe => probe.ObserveAsync())).ConfigureAwait(false);
    }

    /// <summary>
    /// Obtains one token for all members, which only voters and replicas issue. Only given endpoints see the password.
    /// </summary>
    private async Task LogInAsync()
    {
        if (_options.User.Length == 0 || _options.Password.Length == 0)
            return;
        using var done = new CancellationTokenSource();
        await Task.WhenAll(_probes.Select(async probe =>
        {
            Metadata? headers = await probe.LogInAsync(done.Token).ConfigureAwait(false);
            // A learner's rejection has the same status code as disabled authentication, so wait for a real token.
            if (headers is not { Count: > 0 })
                return;
            _token = headers;
            await done.CancelAsync().ConfigureAwait(false);
        })).ConfigureAwait(false);
        foreach (EndpointProbe probe in _probes)
        {
            probe.Headers = _token ?? [];
            probe.NoCredentials = "authentication is enabled, and no endpoint completed the login in time; that needs "
                + "a voting member that is not stalled and has a quorum";
        }
    }

    private Task RecheckAsync() => HistoryChecks.NeedsRecheck(Report())
        ? Task.WhenAll(Responders().Concat(OtherResponders()).Select(static probe => probe.RecheckAsync()))
        : Task.CompletedTask;

    private async Task ConfirmQuorumAsync(EndpointProbe[] readers)
    {
        await Task.WhenAll(readers.Select(static reader => reader.ReadAsync())).ConfigureAwait(false);
        // A failed read on a replica says nothing about the voters.
        if (readers.Any(static reader => reader.CanRead == true))
            _hasQuorum = true;
        else if (readers.Any(static reader => reader is { CanRead: false, Status: not { IsLearner: true } }))
            _hasQuorum = false;
        await RecheckAsync().ConfigureAwait(false);
    }

    /// <summary>Hashes all voters and replicas at one revision, and returns why a hash is missing.</summary>
    private async Task<string?> HashAsync(EndpointProbe[] voters, TimeSpan timeout)
    {
        if (_hasQuorum == false)
            return "the cluster has no quorum";
        EndpointProbe[] known = Array.FindAll(voters, static voter => voter.Status?.Header is not null);
        if (known.Length < 2)
            return Array.Find(voters, static voter => voter.Error is not null)?.Error;
        (long oldest, long newest) = (long.MaxValue, 0);
        // A replica that has completed a read has reached the revisions that the voters reported before.
        foreach (EndpointProbe voter in known.Where(static one => !one.Status!.IsLearner).DefaultIfEmpty(known[0]))
        {
            oldest = Math.Min(oldest, voter.Status!.Header.Revision);
            newest = Math.Max(newest, voter.Status.Header.Revision);
        }
        // All members have the oldest revision, unless one lags so far that the others have compacted it.
        bool[] retained =
            await Task.WhenAll(known.Select(voter => voter.HashAsync(oldest, timeout))).ConfigureAwait(false);
        if (Array.IndexOf(retained, false) >= 0 && newest > oldest)
            await Task.WhenAll(known.Select(voter => voter.HashAsync(newest, timeout))).ConfigureAwait(false);
        return Array.Find(known, static voter => voter.HashError is not null)?.HashError;
    }

    private bool IsInCluster(EndpointProbe probe) => probe.ClusterId == 0 || probe.ClusterId == ClusterId;

    /// <summary>Returns the best probe whose responder identified itself as the member.</summary>
    private EndpointProbe? Identified(Member member)
    {
        List<EndpointProbe> found =
            _probes.FindAll(probe => member.ID != 0 && probe.MemberId == member.ID && IsInCluster(probe));
        return found.Find(static probe => probe.Status is not null) ?? found.FirstOrDefault();
    }

    /// <summary>Returns the probe that measured a member or failed to reach it, or null if none did.</summary>
    private EndpointProbe? ProbeOf(Member member)
    {
        List<EndpointProbe> unidentified =
            _probes.FindAll(probe => probe.MemberId == 0 && member.ClientURLs.Contains(probe.Url.Text));
        return Identified(member) ?? unidentified.Find(static probe => probe.Responds) ?? unidentified.FirstOrDefault();
    }

    /// <summary>Returns the member list, or one entry per endpoint if no endpoint provided the list.</summary>
    private List<Member> Members()
    {
        if (_list is not null)
            return [.. _list.Members];
        List<Member> members = [];
        foreach (EndpointProbe probe in _probes.FindAll(IsInCluster))
        {
            if (probe.MemberId != 0 && members.Exists(member => member.ID == probe.MemberId))
                continue;
            members.Add(new Member
            {
                ID = probe.MemberId,
                ClientURLs = { probe.Url.Text },
                IsLearner = probe.Status is { IsLearner: true },
            });
        }
        return members;
    }

    private EndpointProbe[] Responders() =>
        [.. Members().Select(ProbeOf).OfType<EndpointProbe>().Where(static probe => probe.Responds).Distinct()];

    /// <summary>
    /// Returns the responders that stand for no member. An advertised URL that leads to another cluster does not count,
    /// because it may only be wrong from here, as localhost is.
    /// </summary>
    private IEnumerable<EndpointProbe> OtherResponders() => _probes.Except(Responders()).Where(
        probe => probe.MemberId != 0 && (_options.Endpoints.Contains(probe.Url) || probe.ClusterId == ClusterId));

    private ClusterReport Report()
    {
        List<Member> members = Members();
        EndpointProbe[] responders = Responders();
        bool? isAuthEnabled = Array.Find(responders, static probe => probe.IsAuthEnabled is not null)?.IsAuthEnabled;
        MemberReport[] reports = [.. members.Select(member => ProbeOf(member)?.Report(member) ?? Unmatched(member))];
        List<EndpointProbe> unused = _probes.FindAll(
            probe => _options.Endpoints.Contains(probe.Url) && !probe.IsWaiting && !IsUsed(probe, members));
        return new ClusterReport(_time, ClusterId, reports, new FlagMentions())
        {
            Alarms =
            [
                .. responders.SelectMany(static probe => probe.Status?.Errors ?? [])
                    .Select(ParseAlarm).OfType<AlarmMember>().Distinct(),
            ],
            IsAuthEnabled = _token is not null ? true : isAuthEnabled,
            HasQuorum = _hasQuorum,
            MemberListError = _list is not null ? null : responders.FirstOrDefault()?.MemberListError ?? "no response",
            OtherResponders =
            [
                .. OtherResponders().Select(static probe => probe.Report(
                    probe.MemberList?.Members.FirstOrDefault(member => member.ID == probe.MemberId)
                    ?? new Member { ID = probe.MemberId, IsLearner = probe.Status is { IsLearner: true } })),
            ],
            Joiners =
            [
                .. _probes.Except(members.Select(ProbeOf).OfType<EndpointProbe>()).Where(static each => each.IsWaiting)
                    .Select(static probe => probe.Report(new Member { ClientURLs = { probe.Url.Text } })),
            ],
            UnusedEndpoints =
                [.. unused.Select(Describe), .. _proxies.Select(static one => $"{one.Url}, {GrpcProxy.Description}")],
            SilentEndpoints = [.. unused.Where(static probe => probe.MemberId == 0).Select(Describe)],
            ClientCertificate = _probes is [{ ClientCertificate: { } own }, ..] ? CertificateExpiry.Of(own) : null,
        };
    }

    private bool IsUsed(EndpointProbe probe, List<Member> members) => IsInCluster(probe) && members.Exists(
        member => probe.MemberId == 0 ? member.ClientURLs.Contains(probe.Url.Text) : member.ID == probe.MemberId);

    /// <summary>Reports a member whose URLs are missing, invalid or lead to another member.</summary>
    private MemberReport Unmatched(Member member)
    {
        if (member.ClientURLs.Count == 0)
            return new MemberReport(member);
        EndpointProbe? other = _probes.Find(probe => member.ClientURLs.Contains(probe.Url.Text));
        return other is null
            ? new MemberReport(member) { Error = "its client URL is invalid" }
            : new MemberReport(member) { Error = Describe(other), IsDisplaced = true };
    }

    private string Describe(EndpointProbe probe) => probe.MemberId == 0 ? $"{probe.Url}: {probe.Error}"
        : IsInCluster(probe) ? $"{probe.Url} leads to a different member, {probe.MemberId:x}"
        : $"{probe.Url} leads to a different cluster, {probe.ClusterId:x}";
}
