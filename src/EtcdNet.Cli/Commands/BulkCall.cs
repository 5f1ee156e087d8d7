using System.Runtime.InteropServices;
using EtcdNet.Cli.Terminal;
using EtcdNet.Cli.Undo;
using EtcdNet.Client;
using EtcdNet.Configuration.Flags;
using EtcdNet.Runtime;
using EtcdNet.Storage.Progress;
using Google.Protobuf;

namespace EtcdNet.Cli.Commands;

/// <summary>One invocation of diff, revert, dump or load. Lines written to <c>Log</c> appear above the bar.</summary>
internal sealed record BulkCall(
    CommandCall Call, ClusterClient Client, LiveKeys Cluster, ProgressMeter Progress, TextWriter Log)
{
    private const int ShownKeysMax = 20;
    private const int DriftExitCode = 3;

    private const string LeasesHelp = "skip: leave out all keys with leases; keep: give a key its former lease, or "
        + "omit it and fail if that has ended; detach: write them without a lease.";

    /// <summary>The flags of the commands that write.</summary>
    public static Flag[] WriteFlags =>
    [
        Command.Switch("dry-run", "List all planned writes with their values, and change nothing."),
        Command.Switch("keys-only", "With --dry-run: omit the values."),
        Command.Switch("exit-code", "With --dry-run: exit with 3 if the plan has any write."),
        Command.Flag("leases", FlagKind.Choice, "skip", LeasesHelp) with { Choices = ["skip", "keep", "detach"] },
    ];

    public FlagValues Flags => Call.Flags;

    public ByteString Prefix => ArgumentEncoding.BytesOf(Call, 0);

    private LeaseRule Leases => Enum.Parse<LeaseRule>(Flags.Text("leases"), ignoreCase: true);

    private bool ShowsValues => Flags.Bool("dry-run") && !Flags.Bool("keys-only");

    /// <summary>Creates a command that also takes the connection flags.</summary>
    public static Command Define(string name, string words, string help, Func<BulkCall, Task> run, params Flag[] own)
    {
        Flag[] flags = [.. own, .. ClientCommand.ConnectionFlags()];
        return new Command(name, words, help, flags, RunAsync) { RejectsRepeatedLists = true };

        async Task<int> RunAsync(CommandCall call)
        {
            using ClusterClient client = await ClientCommand.CreatePagingClientAsync(call).ConfigureAwait(false);
            var progress = new ProgressMeter();
            using var display = new ProgressDisplay(call.Terminal.ErrorStream, progress, TimeProvider.System);
            TextWriter log = display.CreateLineWriter();
            long rejected = 0;
            var keys = new LiveKeys(client, progress)
            {
                OnRejected = (key, reason) =>
                {
                    if (++rejected <= ShownKeysMax)
                        log.Write($"Rejected {TerminalText.Escape(key.Span)}: {TerminalText.Escape(reason)}\n");
                    else if (rejected == ShownKeysMax + 1)
                        log.Write("Further rejected keys are only counted.\n");
                },
            };
            await run(new(call, client, keys, progress, log)).ConfigureAwait(false);
            return 0;
        }
    }

    /// <summary>Returns the revision in a flag, or null if the flag is not given.</summary>
    public long? Revision(string flag) => !Flags.IsGiven(flag) ? null
        : Flags.Integer(flag) is > 0 and var revision ? revision
        : throw CommandArguments.Wrong($"--{flag} must be at least 1");

    /// <summary>Returns the revision in a flag, or else the current one.</summary>
    public async Task<long> RevisionOrCurrentAsync(string flag) =>
        Revision(flag) ?? (await Cluster.HeaderAsync(Prefix).ConfigureAwait(false)).Revision;

    /// <summary>Returns the file in an optional argument; null for a standard stream.</summary>
    public string? FileOf(int index) => Call.Words.ElementAtOrDefault(index) switch
    {
        null or "-" => null,
        var path when path.Length == 0 || Directory.Exists(path) =>
            throw CommandArguments.Wrong($"\"{path}\" is not a file name"),
        var path => Path.GetFullPath(path),
    };

    /// <summary>Prints a line with control characters escaped.</summary>
    public void Print(string line, char sign = ' ') => Call.Terminal.OutputStream.WriteLine(
        new Cell(line, sign == '+' ? Tone.Good : sign == '-' ? Tone.Error : Tone.Normal));

    /// <summary>Prints the kind of a change, its key, its leases, and optionally the lines that differ.</summary>
    public void Print(KeyChange change, bool hasValues)
    {
        long before = (change.Before ?? change.After!).Lease, after = (change.After ?? change.Before!).Lease;
        string lease = before != after ? $" (lease {before:x} -> {after:x})" : after != 0 ? $" (lease {after:x})" : "";
        Print($"{change.Sign} {TerminalText.Escape(change.Key.Span)}{lease}", change.Sign);
        foreach (string line in hasValues ? ValueDiff.Describe(change) : [])
            Print($"    {line}", line[0]);
    }

    /// <summary>Prints a line to standard error.</summary>
    public void Note(string line) => Log.Write(TerminalText.Escape(line) + "\n");

    /// <summary>Notes one of the first keys of a kind, or any of them in a dry run.</summary>
    public void NoteKey(string kind, ByteString key, long count, bool showsAll = false)
    {
        if (showsAll || Flags.Bool("dry-run") || count <= ShownKeysMax)
            Note($"{kind}: {TerminalText.Escape(key.Span)}");
        else if (count == ShownKeysMax + 1)
            Note("Further such keys are only counted; --dry-run lists all.");
    }

    /// <summary>Creates an empty plan.</summary>
    public WritePlan CreatePlan()
    {
        // A user who gives one of these expects that nothing is written.
        if (!Flags.Bool("dry-run") && Array.Find(["exit-code", "keys-only"], Flags.Bool) is { } flag)
            throw CommandArguments.Wrong($"--{flag} needs --dry-run");
        return new(Cluster, Leases, ShowsValues, (change, count) =>
            NoteKey("Left out because of its lease", change.Key, count, showsAll: Leases == LeaseRule.Keep));
    }

    /// <summary>Prints a plan, and returns whether there is anything to apply. If not, omitted keys fail it.</summary>
    public bool Show(WritePlan plan)
    {
        Progress.End();
        bool isDryRun = Flags.Bool("dry-run");
        foreach (KeyChange change in isDryRun ? plan.Read() : plan.Read().Take(ShownKeysMax))
            Print(change, ShowsValues);
        if (!isDryRun && plan.Counts.Total > ShownKeysMax)
            Print($"... and {plan.Counts.Total - ShownKeysMax} more; --dry-run lists all.");
        Print($"Plan: {plan.Counts}.");
        if (plan.Leased > 0)
            Print($"Keys with leases in the plan: {plan.Leased}. If they are locks or elections, use --leases skip.");
        if (plan.LeftOut > 0)
        {
            Print(Leases == LeaseRule.Skip
                ? $"Keys left out because of their leases: {plan.LeftOut}. Unless they are locks or elections, "
                    + "include them with --leases keep, or with --leases detach if their leases have ended."
                : $"Keys left out because their leases do not exist: {plan.LeftOut}. With "
                    + "--leases detach, all keys are written without leases and never expire.");
        }
        if (isDryRun || plan.Counts.Total == 0)
            Print("Nothing was changed.");
        if (isDryRun ? Cluster.Rejected > 0 : plan.Counts.Total == 0)
            RequireAllKeys(plan, skipped: 0);
        return !isDryRun && plan.Counts.Total > 0;
    }

    /// <summary>Ends a dry run with its own exit code, if that was requested and the plan has writes.</summary>
    public void ReportDrift(WritePlan plan)
    {
        if (Flags.Bool("exit-code") && plan.Counts.Total > 0)
            throw new ExitException(DriftExitCode, "");
    }

    /// <summary>Asks whether to apply a plan for a prefix, and prints the command that returns to a revision.</summary>
    public void Confirm(WritePlan plan, ByteString prefix, long revision)
    {
        Print($"A large {Call.Name} is not atomic, so repeat it if it is interrupted. Keys that change are skipped.");
        if (!Flags.Bool("yes") && !Call.Terminal.Confirms("Apply this plan?"))
            throw new IOException("the plan was not confirmed; answer y or use --yes. Nothing was changed");
        List<string> words = ClientCommand.Suggest(Call, "revert", $"--to-revision={revision}");
        if (plan.Leased > 0)
            words.Add("--leases=keep");
        if (prefix.Span is [] or [(byte)'-', ..])
            words.Add(prefix.IsEmpty ? "--all-keys" : "--");
        // This is printed first so that it is also available after an interruption.
        Print($"To undo this {Call.Name} and all later changes under the prefix, run the following before revision "
            + $"{revision} is compacted:");
        Print($"    {string.Join(' ', words)} {NextStep.Quote(prefix.ToStringUtf8())}");
    }

    /// <summary>Applies a plan, and fails unless every requested key was written.</summary>
    public async Task ApplyAsync(WritePlan plan)
    {
        var written = new ChangeCounts();
        long skipped = 0;
        string Unfinished() => $"Confirmed so far: {written}. Repeat the command to plan the rest.";
        using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, _ => Note(Unfinished()));
        Progress.Begin("writing the keys", plan.Bytes);
        try
        {
            await Cluster.WriteAsync(plan.Read(), (change, isWritten) =>
            {
                skipped += isWritten ? 0 : 1;
                if (isWritten)
                    written.Add(change);
                else
                    Note($"Skipped {TerminalText.Escape(change.Key.Span)}");
            }).ConfigureAwait(false);
        }
        catch (ClientCallException error)
        {
            throw new IOException($"{error.Message}\n{Unfinished()}");
        }
        Progress.End();
        Print($"Done: {written}.");
        RequireAllKeys(plan, skipped);
    }

    private void RequireAllKeys(WritePlan plan, long skipped)
    {
        List<string> causes = [];
        if (skipped > 0)
        {
            causes.Add($"keys skipped because they changed or their lease ended after the plan: {skipped}. Check them "
                + "first, because a new plan would include them");
        }
        if (Cluster.Rejected > 0)
            causes.Add($"keys that the cluster rejected: {Cluster.Rejected}. Remove the cause and repeat the command");
        if (plan.LeftOut > 0 && Leases == LeaseRule.Keep)
        {
            causes.Add($"keys left out because their leases do not exist: {plan.LeftOut}. Use --leases detach to "
                + "write them, or --leases skip to omit keys with leases");
        }
        if (causes.Count > 0)
            throw new IOException(string.Join('\n', causes));
    }
}
