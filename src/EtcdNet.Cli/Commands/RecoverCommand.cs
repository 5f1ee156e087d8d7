using EtcdNet.Cli.Terminal;
using EtcdNet.Configuration.Flags;
using EtcdNet.Observability;
using EtcdNet.Operations.Backups;
using EtcdNet.Operations.Migration;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Storage;
using Serilog;
using Serilog.Events;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet recover</c>.</summary>
internal static class RecoverCommand
{
    public static Command Definition { get; } = new("recover", "", """
        Turns a stopped member into a single-member cluster with its data, after a permanent loss of quorum.
        Stop the members that have lost their data before this one, or they can form a new, empty cluster.
        See "The quorum is lost" in docs/operations/recovery.md.
        Shows what the member has and asks before changing anything. Run it for each remaining member and answer no.
        If their histories differ, keep the one whose revision and number of keys match your data. Within that history,
        choose the member whose last entry has the highest term, and then the highest index.
        """,
    [
        .. StoppedMemberFlags.All,
        RestoreBump.Flag,
        Command.Flag("yes", FlagKind.Bool, "false", "Do not ask for confirmation."),
    ], MemberSettings.NamingKeys(StoppedMemberFlags.Bind(Run)));

    private static int Run(CommandCall call, string data, string? log)
    {
        RestoreBump bump = RestoreBump.Read(call);
        using QuorumLossRecovery member = QuorumLossRecovery.Open(data, log);
        CommandTerminal terminal = call.Terminal;
        // The user may leave the prompt with Ctrl+C.
        FileOwnership.Keep(data, log, terminal.Error);
        Describe(member, terminal.OutputStream);
        bool asksForBump = call.Flags.IsGiven(RestoreBump.Flag.Name) && !bump.IsOff;
        if (member is { IsAlone: true, History: not { IsWiped: true } } && !asksForBump)
        {
            terminal.Output.WriteLine(
                "It is the only member of its cluster, so there is nothing to recover. Start it.");
            terminal.Output.WriteLine("If this is an older copy of its data, such as a volume snapshot, first repeat "
                + "this command with --bump-revision auto, so that clients notice the lost writes.");
            return 0;
        }
        using var serverLog = ServerLog.ToWriter(terminal.Error, LogEventLevel.Information);
        ILogger logger = serverLog.Logger.ForContext<QuorumLossRecovery>();
        long amount = bump.IsAutomatic ? ChooseBump(call, member.Revision, logger) : bump.Amount;
        Warn(member, amount, terminal.Output);
        if (!call.Flags.Bool("yes") && !terminal.Confirms("Make this member a cluster of its own?"))
        {
            terminal.Error.WriteLine("Nothing was changed.");
            return 1;
        }
        member.ResetToSingleMember(amount, logger);
        if (amount > 0)
            terminal.Output.WriteLine($"The revision was increased to {member.Revision + amount}.");
        MemberSettings? settings = MemberSettings.Read(call);
        terminal.Output.WriteLine($"It is a cluster of its own now. Start it with {settings?.File ?? "its usual flags"}"
            + ", then add new members with empty data directories (etcdnet member add).");
        if (settings is null)
            terminal.Output.WriteLine($"{RecoveryHints.WithJoin}.");
        else if (settings.HasJoin)
            terminal.Output.WriteLine("That file sets etcdnet-join, so skip the command: an empty member adds itself.");
        return 0;
    }

    private static long ChooseBump(CommandCall call, long revision, ILogger log) =>
        new RevisionBump(ConfiguredBackups.ListAsync(call, listed: null, log).GetAwaiter().GetResult()).After(revision)
        - revision;

    private static void Describe(QuorumLossRecovery member, TerminalStream output)
    {
        output.WriteDataLine($"Member {member.MemberId:x} of cluster {member.ClusterId:x}");
        string history = member.History switch
        {
            null => "unknown (member/store/history is missing or damaged)",
            { IsAdmitted: false } => "none (the data directory is new or restored, and has not joined a cluster)",
            { HistoryId: 0 } => "unknown (the members have not agreed on an ID, as in a cluster with etcd members)",
            { HistoryId: var id } => $"{id:x16}",
        };
        output.WriteDataLine($"  history     {history}");
        output.WriteDataLine($"  last entry  {member.LastEntry.Index} of term {member.LastEntry.Term}");
        output.WriteDataLine($"  revision    {member.Revision}, with {member.Keys} keys");
        foreach (Member known in member.Members)
        {
            string notes = (known.IsLearner ? " (learner)" : "") + (known.Id == member.MemberId ? " (this one)" : "");
            output.WriteDataLine($"  member      {known.Id:x} {known.Name} {string.Join(',', known.PeerUrls)}{notes}");
        }
    }

    private static void Warn(QuorumLossRecovery member, long bump, TextWriter output)
    {
        output.WriteLine();
        if (member.Keys == 0)
            output.WriteLine("This member has no keys. If the cluster had any, choose another member or restore.");
        output.WriteLine("Compare terms only within one history: a member that started empty can have a higher term.");
        output.WriteLine(
            "All other members will be removed from the cluster permanently. Writes that only they have are lost, "
            + "even acknowledged ones.");
        if (member.Unconfirmed > 0)
            output.WriteLine(
                $"The last {member.Unconfirmed} entries are not known to be committed. They are kept, though clients "
                + "may have been told that they failed.");
        output.WriteLine(bump > 0
            ? $"The revision will increase by {bump}, so that clients discard their caches. Earlier revisions then "
                + "count as compacted, so revert and diff cannot read them; --bump-revision 0 keeps them."
            : "The revisions of lost writes will be used again, so restart all clients afterwards.");
        output.WriteLine("Stop the other members first and never start them on their old data again. Keep a copy of "
            + "this data directory on another volume.");
        output.WriteLine("If this directory is a copy for a clone, leave the original running and use other URLs.");
    }
}
