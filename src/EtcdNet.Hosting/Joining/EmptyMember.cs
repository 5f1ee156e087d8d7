using System.Security.Cryptography;
using EtcdNet.Configuration;
using EtcdNet.Core.Logging;
using EtcdNet.Operations.Backups;
using EtcdNet.Operations.Joining;
using EtcdNet.Operations.Migration;
using EtcdNet.Peer.Bootstrap;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Progress;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Hosting.Joining;

/// <summary>Asks its peers, for a member without data, until the member may bootstrap or join.</summary>
internal sealed class EmptyMember(JoinSession session, WaitReporter reporter, ProgressMeter progress) : IDisposable
{
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan s_planLifetime = TimeSpan.FromSeconds(10);

    // Members that are not listed need this long to miss the former member and make themselves known.
    private readonly TimeSpan _bootstrapDelay = session.Options.RaftReadTimeout + TimeSpan.FromSeconds(5);

    private readonly BackupPlan? _backups =
        BackupTargets.Plan(session.Options.Name, session.Options.Backups, session.Log);

    private ulong _candidateId = NewId();
    private volatile BootstrapPlan? _plan;
    private long _plannedAt;

    /// <summary>Handles a request on the peer port.</summary>
    public Task HandleAsync(HttpContext context)
    {
        if (context.Request.Path.Value != JoinChannel.Path)
            return WaitReporter.RejectAsync(context);
        return session.Channel.HandleAsync(context, (sender, _) =>
        {
            session.Rules.Notice(sender);
            return Task.FromResult<JoinCard?>(Card());
        });
    }

    /// <summary>Returns how to start without data, or null once the data directory holds a member.</summary>
    public async Task<JoinStep?> RunAsync(CancellationToken cancellation)
    {
        long began = session.Time.GetTimestamp();
        CreateLocalBackupDirectory();
        while (!await HasDataAsync(cancellation).ConfigureAwait(false))
        {
            bool mayBootstrap = session.Time.GetElapsedTime(began) >= _bootstrapDelay;
            JoinStep step = await AskAsync(cancellation).ConfigureAwait(false);
            if (step is JoinStep.Bootstrap bootstrap)
                step = await PlanAsync(bootstrap, mayBootstrap, cancellation).ConfigureAwait(false) ?? step;
            else
                _plan = null;
            if (step is JoinStep.Wait wait)
                reporter.Report(wait);
            else if (_plan is { Restore: not null } plan)
                await RestoreAsync((JoinStep.Bootstrap)step, plan, cancellation).ConfigureAwait(false);
            else
                return step;
            await Task.Delay(s_pause, session.Time, cancellation).ConfigureAwait(false);
        }
        return null;
    }

    public void Dispose()
    {
        foreach (IBackupTarget target in _backups?.Targets ?? [])
            target.Dispose();
    }

    public static ulong NewId() => (BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(8)) >> 1) | (1UL << 60);

    // With a source, the member restores itself, and repeats a restore that has failed.
    private Task<bool> HasDataAsync(CancellationToken cancellation) => session.Options.Recovery.HasSource
        ? Task.FromResult(DataDirectoryProbe.IsIn(session.Options.DataDir))
        : RestoreWatch.HasMemberAsync(session.Options.DataDir, wait =>
        {
            _plan = null;
            reporter.Report(wait);
        }, cancellation);

    /// <summary>
    /// A missing backup directory usually means a missing volume, and prevents a bootstrap. Beside the certificate that
    /// the member has loaded, as with <c>init --install-dir</c>, the volume is evidently there.
    /// </summary>
    private void CreateLocalBackupDirectory()
    {
        if (session.Options is not { Backups.Directory: [_, ..] backups, PeerTls.CertFile: [_, ..] certificate }
            || Path.GetDirectoryName(backups) != Path.GetDirectoryName(certificate))
            return;
        try
        {
            FileDisk.Create().CreateDirectoryDurably(backups);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            session.Log.With(("error", error.Message)).Warning("cannot create the backup directory");
        }
    }

    private JoinCard Card()
    {
        JoinCard card = session.NewCard();
        (card.CandidateId, card.Plan) = (Volatile.Read(ref _candidateId), _plan?.Text ?? "");
        return card;
    }

    private async Task<JoinStep> AskAsync(CancellationToken cancellation)
    {
        JoinResponse[] responses = await session.Channel
            .ExchangeAsync(session.Rules.UrlsToAsk(Card()), Card(), cancellation).ConfigureAwait(false);
        if (Array.Exists(responses, response => response.Card?.RemovedMembers.Contains(_candidateId) == true))
            Volatile.Write(ref _candidateId, NewId());
        JoinCard own = Card();
        JoinStep step = session.Rules.Decide(own, responses);
        if (step is not JoinStep.Ask(var url))
            return step;
        own.AsksToJoin = true;
        responses = await session.Channel.ExchangeAsync([url], own, cancellation).ConfigureAwait(false);
        if (responses[0].Card?.Wait is { } wait)
            return new JoinStep.Wait(wait.Kind, wait.Text);
        return session.Rules.Decide(own, responses) is JoinStep.Join join
            ? join
            : new JoinStep.Wait("leader", $"the leader at {url} has not added this member: {responses[0].Error}");
    }

    private async Task<JoinStep.Wait?> PlanAsync(
        JoinStep.Bootstrap bootstrap, bool mayBootstrap, CancellationToken cancellation)
    {
        if (_plan is null || session.Time.GetElapsedTime(_plannedAt) >= s_planLifetime)
        {
            _plan = await BootstrapPlan.MakeAsync(bootstrap, session.Options.Recovery, _backups, cancellation)
                .ConfigureAwait(false);
            // The listing may have been slow, so the peers are asked once more.
            (_plannedAt, mayBootstrap) = (session.Time.GetTimestamp(), false);
        }
        if (_plan.Wait is { Kind: "choice" } && JoinRules.FindSkippedRestore(bootstrap) is { } skipped)
            return skipped;
        return _plan.Wait ?? JoinRules.CheckPlans(Card(), bootstrap) ?? (mayBootstrap
            ? null
            : new JoinStep.Wait("peers", "all listed members are empty, and will bootstrap in a few seconds"));
    }

    private async Task RestoreAsync(JoinStep.Bootstrap bootstrap, BootstrapPlan plan, CancellationToken cancellation)
    {
        reporter.Report(new JoinStep.Wait("restore", $"restoring {plan.Text}"));
        var member = new RestorePlan
        {
            File = "",
            DataDirectory = session.Options.DataDir,
            LogDirectory = session.Options.WalDir,
            Name = session.Options.Name,
            Cluster = bootstrap.Members.ToDictionary(
                static card => card.Name, static IReadOnlyList<string> (card) => [.. card.PeerUrls]),
            ClusterToken = session.Options.Member.ClusterToken,
            Progress = progress,
        };
        try
        {
            // A restore cannot be canceled, but it is atomic, so the process may exit in the middle of it.
            RestoredMember restored = await Task.Factory.StartNew(
                    () => plan.Restore!(member, session.Log), cancellation, TaskCreationOptions.LongRunning,
                    TaskScheduler.Default)
                .WaitAsync(cancellation).ConfigureAwait(false);
            session.Log.With(("source", plan.Text), ("revision", restored.Revision)).Warning("restored the member");
        }
        catch (Exception error) when (
            error is IOException or InvalidDataException or DataDirectoryException or UnauthorizedAccessException)
        {
            _plan = BootstrapPlan.Waiting("restore", $"the restore failed, and will be repeated: {error.Message}");
            _plannedAt = session.Time.GetTimestamp();
        }
    }
}
