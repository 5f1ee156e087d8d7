using EtcdNet.AspNetCore.Client;
using EtcdNet.AspNetCore.Configuration.Flags;
using EtcdNet.AspNetCore.Platform;
using EtcdNet.Cli.Client;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Cli.Commands.Admin;

/// <summary><c>etcdnet lock</c> and <c>etcdnet elect</c>.</summary>
internal static class LockCommands
{
    private const long DefaultTtl = 60;

    public static IReadOnlyList<Command> All { get; } =
    [
        AdminCall.Define("lock", "NAME [COMMAND...]", """
            Acquires a lock, and holds it while a command runs or until Ctrl+C.
            Put -- before a COMMAND that has flags. It receives ETCD_LOCK_KEY and ETCD_LOCK_REV, and its exit code is
            passed on. If the lock is lost meanwhile, that is reported, but the command is not stopped.
            """, static call => WithSignalsAsync(call, LockAsync),
            Command.Flag("ttl", FlagKind.Int, "10", "Seconds after which the lock of a failed client is released.")),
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
                throw new IOException(call.Call.IsLink ? "context canceled" : "interrupted while waiting");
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
        if (!listens)
            return HoldAsync(call, DefaultTtl, ArgumentEncoding.BytesOf(call.Call, 1), [], stop);
        var printer = new KeyPrinter(call.Call);
        return QueueOf(call).ObserveAsync(leader =>
        {
            printer.Print(leader);
            return !printer.IsClosed;
        }, stop);
    }

    private static async Task HoldAsync(
        AdminCall call, long ttl, ByteString value, string[] program, CancellationToken stop)
    {
        LockQueue queue = QueueOf(call);
        LeaseSession session =
            await LeaseSession.StartAsync(call.Client, ttl, call.Call.Warn, stop).ConfigureAwait(false);
        await using (session.ConfigureAwait(false))
        {
            using var waiting = CancellationTokenSource.CreateLinkedTokenSource(stop, session.Ended);
            call.Client.WaitForMembers = TimeSpan.MaxValue;
            RangeResponse own = await queue.AcquireAsync(session.Id, value, waiting.Token).ConfigureAwait(false);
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
    }

    /// <summary>Runs a program under the lock. A signal does not release the lock while the program runs.</summary>
    private static async Task RunAsync(AdminCall call, LeaseSession session, RangeResponse own, string[] program)
    {
        Task<int> running = ChildProcess.RunAsync(
            program, ("ETCD_LOCK_KEY", own.Kvs[0].Key.ToStringUtf8()), ("ETCD_LOCK_REV", $"{own.Header.Revision}"));
        if (!await session.OutlastsAsync(running).ConfigureAwait(false))
            call.Call.Warn("the lease was not renewed, so another client may get the lock while the command runs");
        if (await running.ConfigureAwait(false) is not 0 and var code)
            throw new ExitException(code, $"exit status {code}");
        if (call.Call.IsLink)
            return;
        call.Client.WaitForMembers = call.Options.RequestTimeout;
        try
        {
            RangeResponse now = await call.Client.ReadAsync(EtcdMethods.Range, new() { Key = own.Kvs[0].Key })
                .ConfigureAwait(false);
            if (now.Kvs.FirstOrDefault()?.CreateRevision != own.Kvs[0].CreateRevision)
                throw new IOException("the command succeeded, but the lock was lost while it ran");
        }
        catch (ClientCallException error)
        {
            throw new IOException($"the command succeeded, but the lock may have been lost: {error.Message}");
        }
    }

    private static LockQueue QueueOf(AdminCall call) => call[0].Length > 0 || call.Call.IsLink
        ? new(call.Client, ArgumentEncoding.BytesOf(call.Call, 0), call.Call.Warn)
        : throw CommandArguments.Wrong("NAME is empty");

    private static IOException Expired(AdminCall call) => new(!call.Call.IsLink
        ? "session expired: the lease was revoked or could not be renewed in time, or its key was deleted"
        : call.Call.Name == "elect" ? "elect: session expired" : "session expired");
}
