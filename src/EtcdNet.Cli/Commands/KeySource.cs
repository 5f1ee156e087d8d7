using System.Buffers;
using System.IO.Pipelines;
using EtcdNet.Cli.Client;
using EtcdNet.Cli.Undo;
using EtcdNet.Client;
using EtcdNet.Configuration.Flags;
using EtcdNet.Observability;
using EtcdNet.Operations.Backups;
using EtcdNet.Operations.Migration;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Snapshots;
using Google.Protobuf;
using Grpc.Core;
using Serilog.Events;

namespace EtcdNet.Cli.Commands;

/// <summary>Reads the keys with a command's prefix from its <c>--source</c>. It does not contact the cluster.</summary>
internal sealed class KeySource(BulkCall call, RestoreTarget? target) : IDisposable
{
    private const int HeadBytes = 4096;

    private IDisposable? _keys;

    /// <summary>The flags that select a source and its state, except <c>--to-revision</c>.</summary>
    public static Flag[] Flags =>
    [
        Command.Flag("source", FlagKind.Text, "",
            "A snapshot, a dump, a backup directory or s3://BUCKET/PREFIX to read instead of the cluster's history."),
        MemberSettings.Flag with { Help = "A member's configuration file, for the S3 settings of --source." },
        .. LocationRestore.Flags.Where(static flag => flag.Name != "to-index"),
    ];

    public string Name => call.Flags.Text("source");

    /// <summary>The state to restore from backups; null if the source is a file.</summary>
    public RestoreTarget? Target => target;

    /// <summary>The keys of the source if it is a dump, after <see cref="ReadAsync"/>.</summary>
    public DumpKeys? Dump => _keys as DumpKeys;

    /// <summary>Checks the flags. Returns null if they select the cluster's own history.</summary>
    public static KeySource? Of(BulkCall call)
    {
        string source = call.Flags.Text("source");
        // An empty shell variable must not select another source.
        if (source.Length == 0 && (call.Flags.IsGiven("source") || call.Flags.IsGiven("to-time")))
            throw CommandArguments.Wrong("set --source to the backups, or use only --to-revision for the live history");
        RestoreTarget? target = LocationRestore.ReadTarget(call.Flags, source);
        return source.Length == 0 ? null : new KeySource(call, target);
    }

    /// <summary>Reads the source.</summary>
    /// <param name="sample">Keys without the prefix that the result must be able to find.</param>
    /// <param name="onRestored">Receives the state that was found in backups, and all their histories.</param>
    public async Task<SourceState> ReadAsync(
        IEnumerable<ByteString> sample, Action<RestoredState, IReadOnlyList<BackupHistory>> onRestored)
    {
        try
        {
            if (target is not null)
                return await RestoreAsync(onRestored).ConfigureAwait(false);
            using Stream raw = SnapshotInput.OpenStream(Name);
            (byte[] head, Stream whole) = await PeekAsync(raw).ConfigureAwait(false);
            return await DumpReader.IsDumpAsync(head).ConfigureAwait(false)
                ? await ReadDumpAsync(whole).ConfigureAwait(false)
                : ReadSnapshot(whole, sample);
        }
        catch (Exception error) when (error is InvalidDataException or OutOfMemoryException)
        {
            throw new IOException($"{Name}: {error.Message}", error);
        }
    }

    public void Dispose() => _keys?.Dispose();

    /// <summary>Returns the first bytes of a file or pipe, and a stream that still has them.</summary>
    private static async Task<(byte[] Head, Stream Whole)> PeekAsync(Stream raw)
    {
        PipeReader pipe = PipeReader.Create(raw, new StreamPipeReaderOptions(bufferSize: 1 << 16));
        ReadOnlySequence<byte> start = (await pipe.ReadAtLeastAsync(HeadBytes).ConfigureAwait(false)).Buffer;
        byte[] head = start.ToArray();
        pipe.AdvanceTo(start.Start);
        if (!raw.CanSeek)
            return (head, pipe.AsStream());
        raw.Position = 0;
        return (head, raw);
    }

    private async Task<SourceState> ReadDumpAsync(Stream input)
    {
        if (call.Flags.IsGiven("to-revision"))
            throw CommandArguments.Wrong($"{Name} is a dump, which has only one state; omit the revision");
        var keys = new DumpKeys();
        _keys = keys;
        await keys.CollectAsync(input, call.Progress).ConfigureAwait(false);
        if (keys.Input.IsGarbled || keys.Input.MayLackValues)
            throw new InvalidDataException("the dump is garbled or has no values; 'etcdnet load --dry-run' explains");
        return new SourceState(0, null, () => KeyScan.Of(keys.Read(call.Prefix, call.Prefix)),
            static _ => null, static () => Task.FromResult(false));
    }

    private SourceState ReadSnapshot(Stream input, IEnumerable<ByteString> sample)
    {
        var keys = new SnapshotKeys();
        _keys = keys;
        using SnapshotFile file = SnapshotInput.Open(input, Name, Path.GetTempPath(), call.Progress);
        foreach (ByteString key in sample)
            keys.Others[key] = null;
        long revision = keys.Collect(file, call.Prefix, call.Revision("to-revision"));
        return new SourceState(revision, keys.Members, () => KeyScan.Of(keys.Read()), key => keys.Others[key],
            () => Task.FromResult(keys.LastDeletion == revision));
    }

    private async Task<SourceState> RestoreAsync(Action<RestoredState, IReadOnlyList<BackupHistory>> onRestored)
    {
        var keys = new BackupKeys();
        _keys = keys;
        using var log = ServerLog.ToWriter(call.Log, LogEventLevel.Warning);
        using IBackupTarget location = BackupLocation.Open(call.Call, Name, log.Logger);
        var histories = BackupHistory.In(await location.ListAsync(default).ConfigureAwait(false));
        MvccStore store = keys.Open(Name, call.Progress, plan =>
        {
            RestoredState state = DestinationRestore.Run(plan, location, histories, target!, log.Logger);
            call.Progress.End();
            onRestored(state, histories);
        });
        store.ResponseBytesMax = RangePages.ResponseBytesMax;
        long revision = store.CurrentRevision;
        return new SourceState(
            revision, Members: null,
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
}
