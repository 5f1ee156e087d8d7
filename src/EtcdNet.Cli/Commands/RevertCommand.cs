using EtcdNet.Cli.Terminal;
using EtcdNet.Cli.Undo;
using EtcdNet.Client;
using EtcdNet.Configuration.Flags;
using EtcdNet.Observability;
using EtcdNet.Operations.Backups;
using EtcdNet.Operations.Migration;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Snapshots;
using Google.Protobuf;
using Grpc.Core;
using Serilog.Events;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet revert</c>.</summary>
internal static class RevertCommand
{
    public static Command Definition { get; } = BulkCall.Define("revert", "PREFIX", """
        Returns the keys with a prefix to an earlier state, with ordinary writes.
        It also deletes the keys that did not exist then. It shows its plan and asks first, and skips keys that change
        after the plan. Keys with leases, such as locks, are listed and left alone unless --leases says otherwise.
        A large revert is not atomic; repeat it after an interruption.
        """, RunAsync,
    [
        Command.Flag("to-revision", FlagKind.UInt, "0", "The revision to return to; optional with --source."),
        Command.Flag("source", FlagKind.Text, "",
            "A snapshot file, a backup directory or s3://BUCKET/PREFIX to read instead of the cluster's history."),
        Command.Switch("yes", "Do not ask for confirmation."),
        Command.Switch("allow-foreign", "Accept a source that may belong to another cluster or history."),
        KeyArguments.AllKeys,
        MemberSettings.Flag with { Help = "A member's configuration file, for the S3 settings of --source." },
        .. BulkCall.WriteFlags,
        .. LocationRestore.Flags.Where(static flag => flag.Name != "to-index"),
    ]);

    private static async Task RunAsync(BulkCall call)
    {
        using WritePlan plan = call.CreatePlan();
        (long revision, long? deletion) = await PlanAsync(call, plan).ConfigureAwait(false);
        bool hasWork = call.Show(plan);
        if (deletion is not null)
        {
            call.Print($"Revision {deletion} is the one that deleted keys with this prefix. For the state before it, "
                + $"use --to-revision {deletion - 1}{(call.Flags.IsGiven("to-time") ? " without --to-time" : "")}.");
        }
        if (!hasWork)
            return;
        call.Print("A large revert is not atomic, so repeat it if it is interrupted. Keys that change are skipped.");
        if (!call.Flags.Bool("yes") && !call.Call.Terminal.Confirms("Apply this plan?"))
            throw new IOException("the plan was not confirmed; answer y or use --yes. Nothing was changed");
        // This is printed first so that it is also available after an interruption.
        call.Print($"To undo this revert, run the following before revision {revision} is compacted:");
        call.Print($"    {UndoCommand(call, plan, revision)}");
        await call.ApplyAsync(plan).ConfigureAwait(false);
    }

    /// <summary>
    /// Fills the plan. Returns the revision of the cluster that it is based on, and the target revision if the plan is
    /// empty and that revision deleted keys.
    /// </summary>
    private static async Task<(long Current, long? Deletion)> PlanAsync(BulkCall call, WritePlan plan)
    {
        string source = call.Flags.Text("source");
        long? revision = call.Revision("to-revision");
        // An empty shell variable must not select other keys or another source.
        KeyArguments.RejectEmptyPrefix(call.Call);
        if (source.Length == 0 && (call.Flags.IsGiven("source") || call.Flags.IsGiven("to-time")))
            throw CommandArguments.Wrong("set --source to the backups, or use only --to-revision for the live history");
        RestoreTarget? target = LocationRestore.ReadTarget(call.Flags, source);
        if (revision is null && source.Length == 0)
            throw CommandArguments.Wrong("revert needs --to-revision or --source");
        // Report a wrong endpoint or user before the slow restore.
        ResponseHeader cluster = await call.Cluster.HeaderAsync(call.Prefix).ConfigureAwait(false);
        using BackupKeys? backups = target is null ? null : new();
        using SnapshotKeys? snapshot = target is null && source.Length > 0 ? new() : null;
        var origin = new SourceOrigin(call.Cluster, call.Prefix, isRevisionGiven: revision is not null);
        // Naming another cluster is as deliberate as the flag.
        bool checksOrigin = source.Length > 0 && !call.Flags.Bool("allow-foreign")
            && !(target is { Cluster: > 0 } && target.Cluster != cluster.ClusterId);
        IEnumerable<ByteString> sample =
            checksOrigin ? await origin.SampleAsync(cluster.Revision).ConfigureAwait(false) : [];
        SourceState? state;
        try
        {
            state = snapshot is not null ? await ReadAsync(call, snapshot, sample, cluster).ConfigureAwait(false)
                : backups is null ? null
                : await RestoreAsync(call, backups, target!, cluster.ClusterId).ConfigureAwait(false);
        }
        catch (Exception error) when (error is InvalidDataException or OutOfMemoryException)
        {
            throw new IOException($"{source}: {error.Message}", error);
        }
        if (state is not null)
            call.Note($"Using revision {state.Revision} from {source}.");
        long current = (await call.Cluster.HeaderAsync(call.Prefix).ConfigureAwait(false)).Revision;
        call.Note($"Cluster {cluster.ClusterId:x} is at revision {current}.");
        call.Progress.Begin("comparing the keys");
        if (checksOrigin && await origin.FindDoubtAsync(state!, current).ConfigureAwait(false) is { } doubt)
        {
            throw new IOException($"{source} may belong to another cluster, or to a history that a restore replaced: "
                + $"{doubt}. Nothing was changed. To use it anyway, add --allow-foreign, first with --dry-run");
        }
        IAsyncEnumerable<KeyValue> wanted = state?.Scan() ?? call.Cluster.ScanAsync(call.Prefix, revision!.Value);
        IAsyncEnumerable<KeyValue> existing = call.Cluster.ScanAsync(call.Prefix, current);
        await foreach (KeyChange change in KeyChange.BetweenAsync(existing, wanted).ConfigureAwait(false))
            await plan.AddAsync(change).ConfigureAwait(false);
        bool isDeletion = plan.Counts.Total + plan.LeftOut == 0 && await (
            state?.IsDeletion() ?? call.Cluster.IsDeletionAsync(call.Prefix, revision!.Value)).ConfigureAwait(false);
        return (current, isDeletion ? state?.Revision ?? revision : null);
    }

    private static async Task<SourceState> RestoreAsync(
        BulkCall call, BackupKeys keys, RestoreTarget target, ulong cluster)
    {
        string source = call.Flags.Text("source");
        using var log = ServerLog.ToWriter(call.Log, LogEventLevel.Warning);
        using IBackupTarget location = BackupLocation.Open(call.Call, source, log.Logger);
        var histories = BackupHistory.In(await location.ListAsync(default).ConfigureAwait(false));
        MvccStore store = keys.Open(source, call.Progress, plan =>
        {
            RestoredState state = DestinationRestore.Run(plan, location, histories, target, log.Logger);
            call.Progress.End();
            LocationRestore.Describe(call.Call.Terminal.Output, target, state, histories);
            // A relative time and the latest state move, and could be after the mistake next time.
            if (target.Revision == 0)
            {
                string history = histories.Count > 1 ? $" --history {state.History.SelectorAmong(histories)}" : "";
                call.Print($"To repeat this revert, use --to-revision {state.Revision}{history} without --to-time.");
            }
            if (state.History.Cluster != cluster && target.Cluster == 0 && !call.Flags.Bool("allow-foreign"))
            {
                throw new IOException($"the backups are not of this cluster ({cluster:x}). To use them anyway, add "
                    + $"--cluster-id {state.History.Cluster:x}");
            }
        });
        store.ResponseBytesMax = KeyScan.ResponseBytesMax;
        long revision = store.CurrentRevision;
        return new SourceState(
            revision, HasSameIds: true,
            () => KeyScan.ReadAsync(request => Task.FromResult(Range(request)), call.Prefix, revision, call.Progress),
            key => Range(new RangeRequest { Key = key }).Kvs.FirstOrDefault(),
            () => KeyScan.IsDeletionAsync(request => Task.FromResult(Range(request)), call.Prefix, revision));

        RangeResponse Range(RangeRequest request)
        {
            try
            {
                return store.Range(request);
            }
            catch (EtcdException error)
            {
                throw new ClientCallException((StatusCode)error.Code, $"cannot read the backup: {error.Message}");
            }
        }
    }

    private static async Task<SourceState> ReadAsync(
        BulkCall call, SnapshotKeys keys, IEnumerable<ByteString> sample, ResponseHeader cluster)
    {
        using SnapshotFile file = SnapshotInput.Open(call.Flags.Text("source"), Path.GetTempPath(), call.Progress);
        foreach (ByteString key in sample)
            keys.Others[key] = null;
        long revision = keys.Collect(file, call.Prefix, call.Revision("to-revision"));
        // A snapshot has no cluster ID, but that is derived from the IDs of the first members.
        bool hasSameIds = keys.Members.Contains(cluster.MemberId)
            || MemberIds.OfCluster(keys.Members) == cluster.ClusterId
            || (await call.Client.ReadAsync(EtcdMethods.MemberList, new MemberListRequest())
                .ConfigureAwait(false)).Members.Any(member => keys.Members.Contains(member.ID));
        return new SourceState(revision, hasSameIds, keys.ReadAsync, key => keys.Others[key],
            () => Task.FromResult(keys.LastDeletion == revision));
    }

    /// <summary>Returns the opposite command.</summary>
    private static string UndoCommand(BulkCall call, WritePlan plan, long revision)
    {
        List<string> words = ClientCommand.Suggest(call.Call, "revert", $"--to-revision={revision}");
        if (plan.Leased > 0)
            words.Add("--leases=keep");
        if (call.Call.Words[0] is [] or ['-', ..])
            words.Add(call.Prefix.IsEmpty ? "--all-keys" : "--");
        return string.Join(' ', words.Append(NextStep.Quote(call.Call.Words[0])));
    }
}
