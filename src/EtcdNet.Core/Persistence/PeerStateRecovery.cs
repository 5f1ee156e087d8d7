using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Core.History;
using EtcdNet.Core.Options;
using EtcdNet.Core.Versioning;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Cluster;
using EtcdNet.Storage;
using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.Records;
using EtcdNet.Storage.WriteAhead;
using Serilog;

namespace EtcdNet.Core.Persistence;

/// <summary>
/// Recovers a member that has a corrupted store but an intact WAL, by fetching a snapshot from a peer at startup. It
/// retries until a peer provides a usable snapshot or all have failed permanently.
/// </summary>
/// <param name="source">Sends the requests to peers.</param>
/// <param name="options">The member's settings.</param>
/// <param name="disk">The disk that holds the data directory.</param>
/// <param name="time">The clock.</param>
/// <param name="log">The process log.</param>
internal sealed class PeerStateRecovery(
    IStateSource source, MemberOptions options, IDisk disk, TimeProvider time, ILogger log)
{
    private const long FreeBytesMin = 8L << 20;

    // A lagging peer may catch up, so retry, but give up on it after this many unusable snapshots.
    private const int FailedAttemptsMax = 5;
    private static readonly TimeSpan s_pauseMin = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_pauseMax = TimeSpan.FromMinutes(1);

    private readonly ILogger _log = log.ForContext<PeerStateRecovery>().ForContext("data-dir", options.DataDirectory);

    /// <summary>
    /// Yields one fetch attempt per peer, in rounds with backoff. Implements <see cref="SnapshotSourceList"/>.
    /// </summary>
    /// <exception cref="OperationCanceledException">The process is shutting down.</exception>
    public IEnumerable<StateFetcher> SnapshotSources(WalMetadata self, IReadOnlyList<Checkpoint> damaged)
    {
        List<Giver> givers =
            [.. damaged.SelectMany(checkpoint => Others(checkpoint, self.MemberId)).DistinctBy(peer => peer.Url)];
        if (givers.Count > 0)
        {
            _log.ForContext("peer-urls", Urls(givers)).Warning(
                "the store is damaged, and none of the checkpoints can be used; "
                + "asking the other members for the state");
            source.Listen(self.MemberId);
        }
        for (TimeSpan pause = s_pauseMin; givers.Count > 0; pause = pause * 2 < s_pauseMax ? pause * 2 : s_pauseMax)
        {
            foreach (Giver giver in givers)
            {
                yield return backend => Fetch(backend, self, giver);
                // The caller continues the enumeration only if it could not use this snapshot.
                if (giver.SentSnapshot)
                    RecordFailure(giver, "the snapshot is not contiguous with the local WAL");
            }
            givers.RemoveAll(static giver => giver.FailedAttempts >= FailedAttemptsMax);
            if (givers.Count > 0)
                Wait(givers, pause);
        }
    }

    private void Wait(List<Giver> givers, TimeSpan pause)
    {
        _log.ForContext("peer-urls", Urls(givers)).ForContext("retry-after", pause).Warning(
            "this member cannot start without a snapshot; waiting for a peer to provide one");
        options.Progress?.End();
        Task.Delay(pause, time, source.Stop).GetAwaiter().GetResult();
    }

    private StateImage? Fetch(FasterBackend backend, WalMetadata self, Giver giver)
    {
        giver.SentSnapshot = false;
        try
        {
            options.Progress?.Begin("fetching a peer's state");
            ulong history = new HistoryFile(options.DataDirectory, log).Read(self)?.HistoryId ?? 0;
            using Stream stream = source.Open(self.MemberId, self.ClusterId, giver.Id, giver.Url, history);
            StateImage image = StateStream.Read(
                StateStream.ReadOpening(stream), stream, backend, () => ThrowIfLowOnSpace(backend), RejectNewerSchema,
                options.Progress);
            var records = new MeteredRecords(backend, backend.AppendedBytes, options.Progress);
            new StateMachine.StateMachine(backend, options.LeaseTtlMin, options.MaxLearners).Restore(image, records);
            _log.ForContext("address", giver.Url).ForContext("index", image.AppliedIndex)
                .ForContext("revision", image.Revision).Information(
                    "replaced the corrupted store with a peer's snapshot");
            giver.SentSnapshot = true;
            return image;
        }
        catch (StateRefusedException refused)
        {
            _log.ForContext("address", giver.Url).ForContext("error", refused.Message).Error(
                "failed to fetch a snapshot from peer; not retrying");
            giver.FailedAttempts = FailedAttemptsMax;
        }
        catch (IOException error) when (error is not DiskFailedException)
        {
            source.Stop.ThrowIfCancellationRequested();
            _log.ForContext("address", giver.Url).ForContext("error", error.Message).Warning(
                "failed to fetch a snapshot from peer");
        }
        catch (Exception error) when (error is InvalidDataException or StateCorruptedException or BackendCorruptedException or InvariantException)
        {
            RecordFailure(giver, error.Message);
        }
        return null;
    }

    private void RecordFailure(Giver giver, string reason)
    {
        giver.FailedAttempts++;
        _log.ForContext("address", giver.Url).ForContext("error", reason).Error("cannot use the snapshot from peer");
    }

    private static void RejectNewerSchema(StateImage image)
    {
        string cluster = SmallState.Parser.ParseFrom(image.SmallState.Span).ClusterVersion;
        if (EtcdVersion.Minor(cluster) > EtcdVersion.Minor(EtcdVersion.Cluster))
            throw new StateRefusedException(
                $"the cluster version is {cluster}, but this release supports up to {EtcdVersion.Cluster}");
    }

    private static string[] Urls(IEnumerable<Giver> givers) => [.. givers.Select(static giver => giver.Url)];

    private static IEnumerable<Giver> Others(Checkpoint checkpoint, ulong self) =>
        SmallState.Parser.ParseFrom(checkpoint.Image.SmallState.Span).Members.Select(MemberCodec.Read)
            .Where(member => member.Id != self)
            .SelectMany(static member => member.PeerUrls.Select(url => new Giver(member.Id, url)));

    private void ThrowIfLowOnSpace(FasterBackend backend)
    {
        long needed = backend.UnwrittenBytes + Math.Max(FreeBytesMin, 2L * options.LogSegmentBytes);
        if (disk.FreeBytes(options.DataDirectory) is var free && free < needed)
            throw new IOException(
                $"not enough disk space for the snapshot: {free} bytes are free in {options.DataDirectory}, {needed} "
                + "are needed");
    }

    /// <summary>A peer URL from which the state can be fetched.</summary>
    private sealed class Giver(ulong id, string url)
    {
        public ulong Id => id;

        public string Url => url;

        /// <summary>Whether the last attempt returned a complete snapshot.</summary>
        public bool SentSnapshot { get; set; }

        /// <summary>The number of unusable snapshots received from this peer.</summary>
        public int FailedAttempts { get; set; }
    }
}
