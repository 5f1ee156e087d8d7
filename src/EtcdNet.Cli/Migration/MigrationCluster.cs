using System.Net.Security;
using EtcdNet.Cli.Client;
using EtcdNet.Client;
using EtcdNet.CommandClient;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Runtime;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Progress;
using Grpc.Core;

namespace EtcdNet.Cli.Migration;

/// <summary>
/// Calls a running cluster through etcd's API. Every operation logs in again, because tokens do not survive a
/// conversion.
/// </summary>
internal sealed class MigrationCluster : IMigrationCluster, IAsyncDisposable
{
    private readonly SslClientAuthenticationOptions _tls;
    private readonly string _backupDirectory;
    private readonly TimeSpan _timeout;
    private readonly ProgressMeter _progress;
    private readonly ClusterLock _lock;
    private readonly Func<ClusterReport, ClusterReport> _annotate;
    private ClientOptions _options;
    private volatile MemberReport? _voter;

    /// <param name="options">The operator's connection settings.</param>
    /// <param name="backupDirectory">The directory of the backup.</param>
    /// <param name="timeout">The limit of hashing a store and of saving the backup.</param>
    /// <param name="progress">Receives the progress of the backup.</param>
    /// <param name="annotate">Adds the flags that suggested commands need to a report.</param>
    public MigrationCluster(
        ClientOptions options, string backupDirectory, TimeSpan timeout, ProgressMeter progress,
        Func<ClusterReport, ClusterReport> annotate)
    {
        (_options, _backupDirectory, _timeout) = (options, backupDirectory, timeout);
        (_progress, _annotate) = (progress, annotate);
        // The files are read now, because lease renewals continue while the process has another user's identity.
        _tls = ClientTls.Load(options);
        _lock = new ClusterLock(cancellation => ConnectAsync(_voter, _options, cancellation));
    }

    /// <summary>Parses a client URL; null if it is missing or unusable.</summary>
    public static EtcdUrl? Parse(string? text) =>
        text is not null && EtcdUrl.TryParseList([text], out IReadOnlyList<EtcdUrl> urls) is null && urls is [var url]
        && EndpointAddress.Of(url) is not null
            ? url
            : null;

    public void AddEndpoints(IEnumerable<string> urls)
    {
        foreach (string text in urls)
        {
            if (Parse(text) is { } url && MayReceivePassword(url) && _options.Endpoints.All(u => u.Text != text))
                _options = _options with { Endpoints = [.. _options.Endpoints, url] };
        }
    }

    public async Task<ClusterReport> ObserveAsync() =>
        _annotate(await ClusterProbe.StatusAsync(_options).ConfigureAwait(false));

    public async Task<Responder?> IdentifyAsync(string url)
    {
        if (Parse(url) is not { } parsed)
            return null;
        using var probe = new EndpointProbe(parsed, _options);
        await probe.ObserveAsync().ConfigureAwait(false);
        if (probe.MemberId != 0)
            return new Responder(probe.MemberId, probe.ClusterId, probe.MemberList?.Members.Count ?? 0);
        // A server with a default configuration has no TLS.
        return parsed.Scheme == "https"
            ? await IdentifyAsync($"http{parsed.Text["https".Length..]}").ConfigureAwait(false)
            : null;
    }

    public Task<bool> HasV2DataAsync(ClusterReport report) => V2DataProbe.FindsDataAsync(report, _options);

    public Task<bool> TryLockAsync(ClusterReport report, ulong memberId)
    {
        ChooseVoter(report, memberId);
        return _lock.TryTakeAsync(memberId, [.. report.Members.Select(static member => member.Member)]);
    }

    public async Task UnlockAsync(ulong memberId)
    {
        try
        {
            ClusterReport report = await ObserveAsync().ConfigureAwait(false);
            // The endpoints may belong to another cluster, which must not be written to.
            if (!report.Members.Any(member => member.Member.ID == memberId))
                return;
            ChooseVoter(report, memberId);
            await _lock.ReleaseAsync(memberId).ConfigureAwait(false);
        }
        catch (RpcException)
        {
            // The lock expires.
        }
    }

    public async Task<string> BackUpAsync(MemberReport source)
    {
        string name = $"migration-{source.HexId()}-{WallClock.Now():yyyyMMdd-HHmmss}.db";
        string path = Path.Combine(_backupDirectory, name);
        var download = new SnapshotDownload(UrlOf(source), _options, Serilog.Core.Logger.None) { Progress = _progress };
        await download.SaveAsync(path, _timeout).ConfigureAwait(false);
        using SnapshotFile saved = SnapshotFile.Open(path);
        return new EtcdDatabaseReader(saved.OpenDatabase()).FindAuthProblem() is { } problem
            ? throw new MigrationException(problem)
            : path;
    }

    public async Task MoveLeaderAsync(MemberReport leader, ulong successorId)
    {
        using ClientConnection connection = await ConnectAsync(leader, _options, default).ConfigureAwait(false);
        await connection.CallAsync(EtcdMethods.MoveLeader, new MoveLeaderRequest { TargetID = successorId }, default)
            .ConfigureAwait(false);
    }

    public async Task<HashKVResponse> HashAsync(MemberReport member, long revision)
    {
        using ClientConnection connection =
            await ConnectAsync(member, _options with { RequestTimeout = _timeout }, default).ConfigureAwait(false);
        return await connection.CallAsync(EtcdMethods.HashKV, new HashKVRequest { Revision = revision }, default)
            .ConfigureAwait(false);
    }

    public ValueTask DisposeAsync() => _lock.DisposeAsync();

    /// <summary>Selects the member for lease calls. Another member is preferred, because it stays up.</summary>
    private void ChooseVoter(ClusterReport report, ulong localId)
    {
        MemberReport[] voters =
            [.. report.Members.Where(static m => !m.Member.IsLearner && m.Status is { Leader: not 0 })];
        _voter = Array.Find(voters, voter => voter.Member.ID != localId) ?? voters.FirstOrDefault();
    }

    /// <summary>If the operator's endpoints use TLS, the password is not sent to a discovered URL without it.</summary>
    private bool MayReceivePassword(EtcdUrl url) => url.IsTls || _options.Password.Length == 0
        || _options.Endpoints.Any(known => known.Text == url.Text) || !_options.Endpoints.Any(static u => u.IsTls);

    private EtcdUrl UrlOf(MemberReport? member) => Parse(member?.Endpoint) is { } url && MayReceivePassword(url)
        ? url
        : throw new ClientCallException(
            StatusCode.Unavailable, $"{member?.Name() ?? "the cluster"} is unavailable or does not use TLS");

    private async Task<ClientConnection> ConnectAsync(
        MemberReport? member, ClientOptions options, CancellationToken cancellation)
    {
        var connection = new ClientConnection(UrlOf(member), new CommandSettings(options), _tls);
        try
        {
            await connection.AuthenticateAsync(cancellation).ConfigureAwait(false);
            return connection;
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }
}
