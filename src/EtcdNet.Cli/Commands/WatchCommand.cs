using EtcdNet.Client;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.Runtime;
using Google.Protobuf;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet watch</c>. There is nothing to clean up, so Ctrl+C just ends the process.</summary>
internal class WatchCommand(CommandCall call)
{
    protected const string BadCount = "bad number of arguments";

    private readonly KeyPrinter _printer = new(call);
    private readonly Lock _output = new();

    public static Command Definition { get; } = new("watch", "[KEY [RANGE_END]] [--] [COMMAND...]", """
        Prints the changes of a key or range until Ctrl+C.
        After a disconnect, it resumes on any of the endpoints without losing or repeating events.
        It fails if events that it has not printed were compacted.
        A COMMAND after -- runs for each event, and ends the watch if it fails. It receives ETCD_WATCH_REVISION, and
        ETCD_WATCH_EVENT_TYPE, ETCD_WATCH_KEY and ETCD_WATCH_VALUE in double quotes.
        Without KEY, the range comes from ETCDCTL_WATCH_KEY and ETCDCTL_WATCH_RANGE_END.
        """,
    [
        KeyArguments.Prefix,
        Command.Flag("rev", FlagKind.Int, "0", "First revision to print; 0 for new changes only."),
        KeyArguments.PreviousValue,
        Command.Switch("progress-notify", "Also print the server's periodic progress notifications."),
        Command.Switch("interactive", "Read lines 'watch KEY [flags]' and 'progress' until standard input ends."),
        .. ClientCommand.EtcdctlFlags(),
    ], static call => new WatchCommand(call).RunAsync());

    protected CommandCall Call => call;

    protected virtual bool AnnouncesProgress => call.Dialect.IsSimple(call.Flags.Text("write-out"));

    /// <summary>Returns the range and the command that the arguments and variables describe.</summary>
    public (WatchCreateRequest Range, string[] Program) Parse(CommandCall line)
    {
        string[] keys = [.. line.Words.TakeWhile(static word => word != "--")];
        string[] program = ChildProcess.WordsOf(line, keys.Length + 1);
        string[] preset = [.. ((string[])["ETCDCTL_WATCH_KEY", "ETCDCTL_WATCH_RANGE_END"])
            .Select(name => line.Terminal.Environment.GetValueOrDefault(name, "")).TakeWhile(text => text.Length > 0)];
        (keys, program) = Divide(keys, program, keys.Length < line.Words.Count, preset.Length > 0);
        keys = keys.Length == 0 ? preset : keys;
        if (keys.Length is 0 or > 2)
            throw line.Wrong($"watch needs {KeyArguments.Words}, and -- before a command", BadCount);
        (ByteString key, ByteString end) = KeyArguments.Range(line with { Words = keys });
        var range = new WatchCreateRequest
        {
            Key = key,
            RangeEnd = end,
            StartRevision = KeyArguments.NotNegative(line, "rev"),
            PrevKv = line.Flags.Bool("prev-kv"),
            ProgressNotify = line.Flags.Bool("progress-notify"),
        };
        return (range, program);
    }

    public async Task<int> RunAsync()
    {
        if (call.Flags.Bool("interactive"))
            return await InteractAsync().ConfigureAwait(false);
        (WatchCreateRequest range, string[] program) = Parse(call);
        using ClusterClient client = await ClientCommand.CreateClientAsync(call).ConfigureAwait(false);
        using var watch = new ResumingWatch(client, range, call.Warn, default);
        WatchResponse first = await watch.NextAsync().ConfigureAwait(false);
        await FollowAsync(watch, first, range, program).ConfigureAwait(false);
        return call.Terminal.IsOutputClosed
            ? 0
            : throw new ExitException(ExitException.Interrupted, "watch is canceled by the server");
    }

    /// <summary>Divides the words into keys and a command. <c>--</c> also introduces keys with a dash.</summary>
    protected virtual (string[] Keys, string[] Program) Divide(
        string[] keys, string[] program, bool hasSeparator, bool hasPreset) =>
        (keys.Length == 0 && !hasPreset) || program is [['-', ..], ..] ? ([.. keys, .. program], []) : (keys, program);

    /// <summary>Returns the exit code when standard input ends.</summary>
    protected virtual int EndOfInput() => 0;

    /// <summary>Fails for a canceled watch, or returns a last response to print.</summary>
    protected virtual WatchResponse OnCanceled(ResumingWatch watch, WatchResponse last) =>
        throw (last.CompactRevision == 0 ? watch.ErrorOf(last) : new ClientCallException(Grpc.Core.StatusCode.Aborted,
            $"watch was canceled ({CallErrors.Compacted}): revision {watch.NextRevision} is no longer available. "
            + $"Read the current keys, or watch with --rev {last.CompactRevision} or later"));

    protected virtual long RevisionOf(Event change, ResponseHeader header) => change.Kv.ModRevision;

    private async Task<int> InteractAsync()
    {
        string[] perLine = ["prefix", "rev", "prev-kv", "progress-notify"];
        if (call.Words.Count > 0 || perLine.Any(call.Flags.IsGiven))
            call.Safeguard("with --interactive, each input line has the key and the flags of its watch");
        using ClusterClient client = await ClientCommand.CreateClientAsync(call).ConfigureAwait(false);
        // The first failure of a watch ends the command, even while it waits for input.
        var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Task reading = Task.Run(() => ReadLinesAsync(client, ended));
        await (await Task.WhenAny(reading, ended.Task).ConfigureAwait(false)).ConfigureAwait(false);
        return call.Terminal.IsOutputClosed ? 0 : EndOfInput();
    }

    private async Task ReadLinesAsync(ClusterClient template, TaskCompletionSource ended)
    {
        var watches = new List<ResumingWatch>();
        foreach (string line in InputLines.Read(call.Terminal))
        {
            if (line == "progress")
            {
                watches.ForEach(static each => each.RequestProgress());
            }
            else if (TryParse(line) is var (range, program))
            {
                ClusterClient client = template.Fork();
                var watch = new ResumingWatch(client, range, call.Warn, default);
                WatchResponse first = await watch.NextAsync().ConfigureAwait(false);
                watches.Add(watch);
                _ = FollowAsync(watch, first, range, program).ContinueWith(followed =>
                {
                    watch.Dispose();
                    client.Dispose();
                    if (!followed.IsCompletedSuccessfully || call.Terminal.IsOutputClosed)
                        ended.TrySetFromTask(followed);
                }, TaskScheduler.Default);
            }
        }
    }

    private (WatchCreateRequest Range, string[] Program)? TryParse(string line)
    {
        try
        {
            return InputLines.Split(line) is ["watch", .. var arguments]
                ? Parse(InputLines.Parse(call, Definition, arguments))
                : throw call.Wrong("expected watch or progress", "only support watch");
        }
        catch (Exception error) when (error is FormatException or ConfigurationException or ExitException)
        {
            call.Terminal.ErrorStream.WriteLine($"Invalid command {line} ({error.Message})");
            return null;
        }
    }

    /// <summary>Prints responses until the output is closed or the watch is canceled.</summary>
    private async Task FollowAsync(ResumingWatch watch, WatchResponse next, WatchCreateRequest range, string[] program)
    {
        for (; !next.Canceled; next = await watch.NextAsync().ConfigureAwait(false))
        {
            bool isProgress = next is { Created: false, Events.Count: 0 };
            if (next.Created || (isProgress && !range.ProgressNotify && next.WatchId != WatchStream.AllWatchers))
                continue;
            lock (_output)
            {
                if (isProgress && AnnouncesProgress)
                    call.Terminal.Output.WriteLine($"progress notify: {next.Header.Revision}");
                _printer.Print(next);
            }
            if (call.Terminal.IsOutputClosed)
                return;
            foreach (Event change in program.Length > 0 ? next.Events : [])
                await RunProgramAsync(program, change, next.Header).ConfigureAwait(false);
        }
        next = OnCanceled(watch, next);
        lock (_output)
            _printer.Print(next);
    }

    private async Task RunProgramAsync(string[] program, Event change, ResponseHeader header)
    {
        int code = await ChildProcess.RunAsync(
            program,
            ("ETCD_WATCH_REVISION", $"{RevisionOf(change, header)}"),
            ("ETCD_WATCH_EVENT_TYPE", $"\"{KeyPrinter.NameOf(change)}\""),
            ("ETCD_WATCH_KEY", TerminalText.Quote(change.Kv.Key.Span)),
            ("ETCD_WATCH_VALUE", TerminalText.Quote(change.Kv.Value.Span))).ConfigureAwait(false);
        if (code == 0)
            return;
        var quoted = program.Select(static word => TerminalText.Quote(RawText.BytesOf(word).Span));
        call.Terminal.ErrorStream.WriteLine($"command [{string.Join(' ', quoted)}] error (exit status {code})");
        throw new ExitException(1, "");
    }
}
