using System.Diagnostics;
using EtcdNet.Client;
using EtcdNet.Configuration.Flags;
using EtcdNet.Platform;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;

namespace EtcdNet.Cli.Commands.Admin;

/// <summary><c>etcdnet lock</c> and <c>etcdnet elect</c>.</summary>
internal static class LockCommands
{
    private const long DefaultTtl = 60;

    private static readonly TimeSpan s_graceAfterLoss = TimeSpan.FromSeconds(1);

    public static IReadOnlyList<Command> All { get; } =
    [
        AdminCall.Define("lock", "NAME [COMMAND...]", """
            Acquires a lock, and holds it while a command runs or until Ctrl+C.
            Put -- before a COMMAND that has flags. It receives ETCD_LOCK_KEY and ETCD_LOCK_REV, and its exit code is
            passed on. If the lock is lost or its lease is about to expire, the command and its child processes get
            SIGTERM and then SIGKILL, and the exit code is 1.
            """, static call => WithSignalsAsync(call, LockAsync),
            Command.Flag("ttl", FlagKind.Int, "10", "Seconds after which the lock of a failed client is released."),
            Command.Switch("keep-running", "Let COMMAND finish without the lock, even beside the next holder's.")),
        AdminCall.Define("elect", "NAME [PROPOSAL]", """
            Campaigns in an election, or prints its leaders.
            With PROPOSAL, it waits until it is elected, prints its key and proposal, and resigns on Ctrl+C.
            """, static call => WithSignalsAsync(call, ElectAsync),
            Command.Switch("listen", "Print the current leader and each change, instead of campaigning.")),
    ];

    private static async Task WithSignalsAsync(AdminCall call, Func<AdminCall, CancellationToken, Task> run)
    {
        // No signal ends the process, because its lock would expire while its command still runs.
        using var signals = new ShutdownSignals(allowsAbort: false);
        call.Client.WaitForLimits = ClusterClient.BulkWait;
        try
        {
            await run(call, signals.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!signals.Token.IsCancellationRequested)
        {
            throw Expired(call);
        }
        catch (OperationCanceledException)
        {
            if (call.Call.Name == "lock" || !call.Flags.Bool("listen"))
                throw call.Call.Failure("interrupted while waiting", "context canceled");
        }
    }

    private static Task LockAsync(AdminCall call, CancellationToken stop) => HoldAsync(
        call, KeyArguments.NotNegative(call.Call, "ttl") is > 0 and var ttl ? ttl : DefaultTtl, ByteString.Empty,
        ChildProcess.WordsOf(call.Call, 1), stop);

    private static Task ElectAsync(AdminCall call, CancellationToken stop)
    {
        bool listens = call.Flags.Bool("listen");
        if (listens == call.Call.Words.Count > 1)
        {
            throw call.Call.Wrong("elect needs either PROPOSAL or --listen",
                listens ? "proposal given but -l is set" : "no proposal argument but -l not set");
        }
        return listens
            ? ListenAsync(call, stop)
            : HoldAsync(call, DefaultTtl, ArgumentEncoding.BytesOf(call.Call, 1), [], stop);
    }

    private static async Task ListenAsync(AdminCall call, CancellationToken stop)
    {
        var printer = new KeyPrinter(call.Call);
        await foreach (RangeResponse leader in QueueOf(call).ObserveAsync(stop).ConfigureAwait(false))
        {
            printer.Print(leader);
            if (call.Call.Terminal.IsOutputClosed)
                return;
        }
    }

    private static async Task HoldAsync(
        AdminCall call, long ttl, ByteString value, string[] program, CancellationToken stop)
    {
        LockQueue queue = QueueOf(call);
        LeaseSession session = await LeaseSession
            .StartAsync(call.Client, ttl, StopsCommand(call), call.Call.Warn, renewals: null, stop)
            .ConfigureAwait(false);
        try
        {
            using var waiting = CancellationTokenSource.CreateLinkedTokenSource(stop, session.Ended);
            KeyValue key = await queue.JoinAsync(session.Id, value, waiting.Token).ConfigureAwait(false);
            RangeResponse own = await queue.WaitForTurnAsync(key, waiting.Token).ConfigureAwait(false);
            if (own.Kvs.Count == 0)
                throw Expired(call);
            await session.ConfirmAsync(waiting.Token).ConfigureAwait(false);
            if (program.Length > 0)
            {
                await RunAsync(call, session, own, program).ConfigureAwait(false);
                return;
            }
            new KeyPrinter(call.Call).Print(own);
            if (!await session.OutlastsAsync(Task.Delay(Timeout.Infinite, stop)).ConfigureAwait(false))
                throw Expired(call);
        }
        finally
        {
            call.Client.WaitForLimits = call.Options.RequestTimeout;
            await session.DisposeAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Runs a program under the lock. A signal does not release the lock while the program runs.</summary>
    private static async Task RunAsync(AdminCall call, LeaseSession session, RangeResponse own, string[] program)
    {
        KeyValue key = own.Kvs[0];
        (string, string)[] variables =
            [("ETCD_LOCK_KEY", key.Key.ToStringUtf8()), ("ETCD_LOCK_REV", $"{own.Header.Revision}")];
        Task<int> running = StopsCommand(call)
            ? GuardAsync(call, session, key, () => ChildProcess.Start(program, variables))
            : ChildProcess.RunAsync(program, variables);
        if (!StopsCommand(call) && !await session.OutlastsAsync(running).ConfigureAwait(false))
            call.Call.Warn("the lease was not renewed, so another client may get the lock while the command runs");
        if (await running.ConfigureAwait(false) is not 0 and var code)
            throw new ExitException(code, $"exit status {code}");
        if (!call.Call.Dialect.HasSafeguards)
            return;
        call.Client.WaitForMembers = call.Options.RequestTimeout;
        try
        {
            if (!await QueueOf(call).ConfirmAsync(key, CancellationToken.None).ConfigureAwait(false))
                throw new IOException("the command succeeded, but the lock was lost while it ran");
        }
        catch (ClientCallException error)
        {
            throw new IOException($"the command succeeded, but the lock may have been lost: {error.Message}");
        }
    }

    /// <summary>Runs a program and returns its exit code, or stops it when the lock is at risk.</summary>
    private static async Task<int> GuardAsync(AdminCall call, LeaseSession session, KeyValue key, Func<Process> start)
    {
        // The processes get SIGTERM when the notice begins, and SIGKILL when this much of it is left.
        TimeSpan reserve = session.Notice / 4;
        string mark = $"ETCD_LOCK_KEY={key.Key.ToStringUtf8()}";
        using var watchdog = new LockWatchdog(mark, reserve);
        using Process child = start();
        watchdog.Watch(child.Id);
        using var watching = new CancellationTokenSource();
        Task exit = child.WaitForExitAsync(CancellationToken.None);
        Task loss = QueueOf(call).WaitForLossAsync(key, watching.Token);
        bool isLost = await session.OutlastsAsync(Task.WhenAny(exit, loss)).ConfigureAwait(false)
            || session.Ended.IsCancellationRequested;
        bool hasExited = exit.IsCompleted;
        bool isStopped = hasExited || await new LockedProcesses(child.Id, mark)
            .StopAsync(isLost ? s_graceAfterLoss : session.Remaining - reserve).ConfigureAwait(false);
        await watching.CancelAsync().ConfigureAwait(false);
        await loss.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (hasExited)
            return child.ExitCode;
        string cause = isLost ? "the lock was lost" : "the lease was not renewed in time (see --ttl)";
        if (!isStopped)
            call.Call.Warn("this user cannot stop all processes of the command, so they continue without the lock");
        await exit.ConfigureAwait(false);
        throw new IOException(isStopped ? $"the command was stopped, because {cause}" : cause);
    }

    private static bool StopsCommand(AdminCall call) =>
        call.Call is { Name: "lock", Dialect.HasSafeguards: true, Words.Count: > 1 }
        && !call.Flags.Bool("keep-running");

    private static LockQueue QueueOf(AdminCall call) => call[0].Length > 0 || !call.Call.Dialect.HasSafeguards
        ? new(call.Client, ArgumentEncoding.BytesOf(call.Call, 0), call.Call.Warn)
        : throw CommandArguments.Wrong("NAME is empty");

    private static Exception Expired(AdminCall call) => call.Call.Failure(
        "session expired: the lease was revoked or could not be renewed in time, or its key was deleted",
        call.Call.Name == "elect" ? "elect: session expired" : "session expired");
}
