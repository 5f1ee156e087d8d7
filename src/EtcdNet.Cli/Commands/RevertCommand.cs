using EtcdNet.Cli.Undo;
using EtcdNet.Client;
using EtcdNet.Configuration.Flags;
using EtcdNet.Operations.Backups;
using EtcdNet.Operations.Migration;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Cluster;
using Google.Protobuf;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet revert</c>.</summary>
internal static class RevertCommand
{
    public static Command Definition { get; } = BulkCall.Define("revert", "PREFIX", """
        Returns the keys with a prefix to an earlier state, with ordinary writes.
        It also deletes the keys that did not exist then, unless --keep-newer is given. It shows its plan and asks
        first, and skips keys that change after the plan. Keys with leases, such as locks, are listed and left alone
        unless --leases says otherwise. A large revert is not atomic; repeat it after an interruption.
        """, RunAsync,
    [
        Command.Flag("to-revision", FlagKind.UInt, "0", "The revision to return to; optional with --source."),
        Command.Switch("keep-newer", "Restore only the keys that are missing now. Change and delete nothing."),
        Command.Switch("yes", "Do not ask for confirmation."),
        Command.Switch("allow-foreign", "Accept a source that may belong to another cluster or history."),
        KeyArguments.AllKeys,
        .. BulkCall.WriteFlags,
        .. KeySource.Flags,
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
        call.ReportDrift(plan);
        if (!hasWork)
            return;
        call.Confirm(plan, call.Prefix, revision);
        await call.ApplyAsync(plan).ConfigureAwait(false);
    }

    /// <summary>
    /// Fills the plan. Returns the revision of the cluster that it is based on, and the target revision if the plan is
    /// empty and that revision deleted keys.
    /// </summary>
    private static async Task<(long Current, long? Deletion)> PlanAsync(BulkCall call, WritePlan plan)
    {
        long? revision = call.Revision("to-revision");
        // An empty shell variable must not select other keys.
        KeyArguments.RejectEmptyPrefix(call.Call);
        using KeySource? source = KeySource.Of(call);
        if (revision is null && source is null)
            throw CommandArguments.Wrong("revert needs --to-revision or --source");
        // Report a wrong endpoint or user before the slow restore.
        ResponseHeader cluster = await call.Cluster.HeaderAsync(call.Prefix).ConfigureAwait(false);
        var origin = new SourceOrigin(call.Cluster, call.Prefix, isRevisionGiven: revision is not null);
        // Naming another cluster is as deliberate as the flag.
        bool checksOrigin = source is not null && !call.Flags.Bool("allow-foreign")
            && !(source.Target is { Cluster: > 0 } target && target.Cluster != cluster.ClusterId);
        IEnumerable<ByteString> sample =
            checksOrigin ? await origin.SampleAsync(cluster.Revision).ConfigureAwait(false) : [];
        SourceState? state = source is null ? null : await source.ReadAsync(sample, (restored, histories) =>
            CheckBackups(call, source.Target!, restored, histories, cluster.ClusterId)).ConfigureAwait(false);
        if (source?.Dump?.FindGap(call.Prefix) is { } gap && !call.Flags.Bool("keep-newer"))
        {
            throw new IOException($"the dump {source.Name} may lack keys with this prefix, because {gap}. Nothing was "
                + "changed. Use --keep-newer, which deletes nothing, or 'etcdnet load --prefix' to move its keys");
        }
        if (state is { Revision: > 0 })
            call.Note($"Using revision {state.Revision} from {source!.Name}.");
        long current = (await call.Cluster.HeaderAsync(call.Prefix).ConfigureAwait(false)).Revision;
        call.Note($"Cluster {cluster.ClusterId:x} is at revision {current}.");
        call.Progress.Begin("comparing the keys");
        if (checksOrigin && await FindDoubtAsync(state!).ConfigureAwait(false) is { } doubt)
        {
            throw new IOException($"{source!.Name} may belong to another cluster, or to a history that a restore "
                + $"replaced: {doubt}. Nothing was changed. To use it anyway, add --allow-foreign, first with "
                + "--dry-run");
        }
        await CompareAsync(call, plan, current, state?.Scan() ?? call.Cluster.ScanAsync(call.Prefix, revision!.Value))
            .ConfigureAwait(false);
        bool isDeletion = plan.Counts.Total + plan.LeftOut == 0 && await (
            state?.IsDeletion() ?? call.Cluster.IsDeletionAsync(call.Prefix, revision!.Value)).ConfigureAwait(false);
        return (current, isDeletion ? state?.Revision ?? revision : null);

        // A dump has neither IDs nor the revisions of its keys.
        async Task<string?> FindDoubtAsync(SourceState saved) => source!.Dump is { } dump
            ? dump.Read(call.Prefix, call.Prefix).Any() ? null : "it has no key with the prefix"
            : await origin.FindDoubtAsync(
                saved, await HasSameIdsAsync(call, saved.Members, cluster).ConfigureAwait(false), current)
                .ConfigureAwait(false);
    }

    private static async Task CompareAsync(
        BulkCall call, WritePlan plan, long current, IAsyncEnumerable<KeyValue> wanted)
    {
        bool keepsNewer = call.Flags.Bool("keep-newer"), existed = false;
        long created = 0, changed = 0;
        IAsyncEnumerable<KeyValue> existing = call.Cluster.ScanAsync(call.Prefix, current);
        await foreach (KeyChange change in KeyChange.BetweenAsync(existing, wanted, all: true).ConfigureAwait(false))
        {
            existed |= change.After is not null;
            if (!change.IsDifferent)
                continue;
            if (!keepsNewer || change.Before is null)
                await plan.AddAsync(change).ConfigureAwait(false);
            else if (change.After is null)
                created++;
            else
                call.NoteKey("Kept with its newer value", change.Key, ++changed);
        }
        if (!existed)
            call.Note("That state has no key with this prefix. Check the prefix, or choose an earlier revision.");
        if (keepsNewer)
            call.Note($"Keys kept: {created} that did not exist then, and {changed} with newer values.");
    }

    private static void CheckBackups(
        BulkCall call, RestoreTarget target, RestoredState state, IReadOnlyList<BackupHistory> histories, ulong cluster)
    {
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
    }

    // A snapshot has no cluster ID, but that is derived from the IDs of the first members.
    private static async Task<bool> HasSameIdsAsync(
        BulkCall call, IReadOnlyList<ulong>? members, ResponseHeader cluster) =>
        members is null || members.Contains(cluster.MemberId) || MemberIds.OfCluster(members) == cluster.ClusterId
        || (await call.Client.ReadAsync(EtcdMethods.MemberList, new MemberListRequest()).ConfigureAwait(false))
            .Members.Any(member => members.Contains(member.ID));
}
