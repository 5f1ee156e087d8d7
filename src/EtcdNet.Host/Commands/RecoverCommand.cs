using EtcdNet.Host.Terminal;
using EtcdNet.Hosting.Configuration.Flags;
using EtcdNet.Hosting.Observability;
using EtcdNet.Server.Migration;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Storage;
using Serilog.Events;

namespace EtcdNet.Host.Commands;

/// <summary><c>etcdnet recover</c>.</summary>
internal static class RecoverCommand
{
    public static Command Definition { get; } = new("recover", "", """
        Turns a stopped member into a single-member cluster with its data, after a permanent loss of quorum.
        Stop the members that have lost their data before this one, or they can form a new, empty cluster.
        See "The quorum is lost" in docs/operations/recovery.md.
        Shows what the member has and asks before changing anything. Run it for each remaining member, answer no, and choose the one whose last entry has
        the latest term and, within that term, the highest index.
        """,
    [
        .. StoppedMemberFlags.All,
        Command.Flag("yes", FlagKind.Bool, "false", "Do not ask for confirmation."),
    ], MemberSettings.NamingKeys(StoppedMemberFlags.Bind(Run)));

    private static int Run(CommandCall call, string data, string? log)
    {
        using QuorumLossRecovery member = QuorumLossRecovery.Open(data, log);
        CommandTerminal terminal = call.Terminal;
        // The user may leave the prompt with Ctrl+C.
        FileOwnership.Keep(data, log, terminal.Error);
        Describe(member, terminal.OutputStream);
        if (member.IsAlone)
        {
            terminal.Output.WriteLine(
                "It is the only member of its cluster, so there is nothing to recover. Start it.");
            return 0;
        }
        Warn(member, terminal.Output);
        if (!call.Flags.Bool("yes") && !terminal.Confirms("Make this member a cluster of its own?"))
        {
            terminal.Error.WriteLine("Nothing was changed.");
            return 1;
        }
        using var serverLog = ServerLog.ToWriter(terminal.Error, LogEventLevel.Information);
        member.ResetToSingleMember(serverLog.Logger.ForContext<QuorumLossRecovery>());
        terminal.Output.WriteLine("It is a cluster of its own now. Start it with its usual flags, then add "
            + "new members with empty data directories (etcdnet member add).");
        terminal.Output.WriteLine($"{RecoveryHints.WithJoin}.");
        return 0;
    }

    private static void Describe(QuorumLossRecovery member, TerminalStream output)
    {
        output.WriteDataLine($"Member {member.MemberId:x} of cluster {member.ClusterId:x}");
        output.WriteDataLine($"  last entry  {member.LastEntry.Index} of term {member.LastEntry.Term}");
        output.WriteDataLine($"  revision    {member.Revision}, with {member.Keys} keys");
        foreach (Member known in member.Members)
        {
            string notes = (known.IsLearner ? " (learner)" : "") + (known.Id == member.MemberId ? " (this one)" : "");
            output.WriteDataLine($"  member      {known.Id:x} {known.Name} {string.Join(',', known.PeerUrls)}{notes}");
        }
    }

    private static void Warn(QuorumLossRecovery member, TextWriter output)
    {
        output.WriteLine();
        output.WriteLine(
            "All other members will be removed from the cluster permanently. Writes that only they have are lost, "
            + "even acknowledged ones.");
        if (member.Unconfirmed > 0)
            output.WriteLine(
                $"The last {member.Unconfirmed} entries are not known to be committed. They are kept, though clients "
                + "may have been told that they failed.");
        output.WriteLine("Stop the other members first and never start them on their old data again. Keep a copy of this data directory.");
        output.WriteLine("If this directory is a copy for a clone, leave the original running and use other URLs.");
    }
}
