using EtcdNet.Storage.Checkpoints;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Progress;
using EtcdNet.Storage.Records;
using FASTER.core;

namespace EtcdNet.Storage.Faster;

/// <summary><content>Creation and recovery of a store.</content></summary>
public sealed partial class FasterBackend
{
    /// <summary>Creates an empty store in an empty directory.</summary>
    public static FasterBackend Create(IDisk disk, string directory, FasterOptions? options = null)
    {
        options ??= new FasterOptions();
        options.Validate();
        if (disk.List(directory).Count > 0)
            throw new InvalidOperationException($"{directory} is not empty, so a store cannot be created there");
        var device = new StoreDevice(disk, directory, options.SegmentBits, options.ReserveBytes);
        FasterKV<RevisionKey, SpanByte> store = Build(options, device, new NoCheckpointManager());
        device.StartAt(0);
        return new FasterBackend(
            directory, options, device, Task.FromResult(store), new SplitRecords(), new HybridLogTotals(),
                recovered: null)
        {
            _verifier = new StoreVerifier(device, options.PageBits, 0),
        };
    }

    /// <summary>
    /// Recovers the store of a checkpoint. FASTER trusts the lengths and links in its files, so every page is verified
    /// before FASTER sees it: now, or on first use if it has a summary (see <see cref="ScrubAsync"/>). FASTER's own
    /// recovery then runs in the background. Before writing, the caller must scan
    /// <see cref="RecoveredRecords"/> and compare their count and CRC sum with the checkpoint's
    /// <see cref="StateMachine.StateImage"/>.
    /// </summary>
    /// <param name="disk">The file system.</param>
    /// <param name="checkpoint">The checkpoint to recover.</param>
    /// <param name="options">The settings, or null for the defaults.</param>
    /// <param name="progress">Receives the progress; may be null.</param>
    /// <param name="verifyFrom">The address from which pages are verified now, even if they have a summary.</param>
    /// <exception cref="StoreCorruptedException">The store is corrupt. Try an older checkpoint.</exception>
    public static FasterBackend Recover(
        IDisk disk, Checkpoint checkpoint, FasterOptions? options = null, ProgressMeter? progress = null,
        long verifyFrom = long.MaxValue)
    {
        options ??= new FasterOptions();
        // The member's reserve follows the configured sizes, which may differ from the store's.
        long reserveBytes = options.ReserveBytes;
        options = options with { PageBits = checkpoint.PageBits, SegmentBits = checkpoint.SegmentBits };
        options = options with { MemoryBits = Math.Max(options.MemoryBits, options.PageBits + 1) };
        options.Validate();
        if (!disk.DirectoryExists(checkpoint.StoreDirectory))
            throw new StoreCorruptedException(checkpoint.StoreDirectory, 0, "the directory is missing");
        var device = new StoreDevice(disk, checkpoint.StoreDirectory, checkpoint.SegmentBits, reserveBytes);
        try
        {
            device.DropCacheAfter(checkpoint.TailAddress);
            bool isLarge = checkpoint.TailAddress - checkpoint.BeginAddress >= options.SummarizedBytesMin;
            SummarizedPages? summarized = isLarge && options.ReadsSummaries
                ? SummarizedPages.Load(disk, device, checkpoint, verifyFrom) : null;
            var verifier = new StoreVerifier(device, checkpoint.PageBits, checkpoint.BeginAddress)
            {
                WritesSummaries = isLarge,
            };
            var split = new SplitRecords();
            var totals = new HybridLogTotals();
            PartVisitor count = Counter(checkpoint.BeginAddress, split, totals);
            // Without summaries, the verifier sees every record, so counting them needs no pass of its own.
            uint[] sums = verifier.Extend(
                checkpoint.BeginAddress, checkpoint.TailAddress, learn: true, progress, summarized,
                summarized is null ? count : null);
            CompareSums(device, checkpoint, sums);
            if (summarized is not null)
                device.Unverified = new UnverifiedPages(device, checkpoint, summarized);
            IndexImageReader? index = options.ReadsIndex ? IndexImageReader.TryOpen(disk, device, checkpoint) : null;
            // Recover FASTER in the background. The caller can scan the records without it in the meantime.
            Task<FasterKV<RevisionKey, SpanByte>> opening =
                Task.Run(() => Reopen(device, checkpoint, summarized, options, count));
            var backend = new FasterBackend(
                checkpoint.StoreDirectory, options, device, opening, split, totals, checkpoint)
            {
                _verifier = verifier,
                SavedIndexTail = index?.TailAddress ?? 0,
            };
            backend.RecoveredRecords = new MeteredRecords(
                new StoreFileRecords(device, checkpoint, summarized, backend, index),
                checkpoint.TailAddress - (index?.TailAddress ?? checkpoint.BeginAddress), progress);
            return backend;
        }
        catch (Exception error)
        {
            if (error is StoreCorruptedException corruption)
                device.ReportCorruption(corruption);
            device.Dispose();
            throw;
        }
    }

    private static FasterKV<RevisionKey, SpanByte> Reopen(
        StoreDevice device, Checkpoint checkpoint, SummarizedPages? summarized, FasterOptions options,
        PartVisitor count)
    {
        var manager = new NoCheckpointManager();
        FasterKV<RevisionKey, SpanByte> store = Build(options, device, manager);
        device.StartAt(checkpoint.TailAddress);
        if (checkpoint.TailAddress > store.Log.TailAddress)
        {
            // FASTER's own index is not used, so let it read only the pages that fit in its memory.
            long pagesEnd = ((checkpoint.TailAddress >> options.PageBits) + 1) << options.PageBits;
            long head = Math.Max(checkpoint.BeginAddress, pagesEnd - (1L << options.MemoryBits));
            Guid token = manager.Offer(checkpoint.BeginAddress, head, checkpoint.TailAddress);
            store.Recover(token, token);
        }
        if (StoreDevice.TakeReadFailure() is { } failure)
            throw failure;
        if (store.Log.TailAddress != checkpoint.TailAddress || store.Log.BeginAddress != checkpoint.BeginAddress)
            throw device.Damaged(checkpoint.TailAddress, $"recovery of address {checkpoint.TailAddress} ended at {store.Log.TailAddress}");
        if (summarized is not null)
            StoreFileRecords.Walk(device, checkpoint, summarized, checkpoint.BeginAddress, count);
        return store;
    }

    // Returns a visitor that notes the records from the begin address on, which can lie within a page.
    private static PartVisitor Counter(long begin, SplitRecords split, HybridLogTotals totals)
    {
        long previousEnd = begin;
        return (in record) =>
        {
            if (record.Address < begin)
                return;
            split.Add(record.Key, record.Stored, record.Address);
            totals.Add(record.Key, previousEnd, record.Address);
            previousEnd = record.Address + record.Bytes;
        };
    }

    private static void CompareSums(StoreDevice device, Checkpoint checkpoint, uint[] found)
    {
        long firstPage = checkpoint.BeginAddress >> checkpoint.PageBits;
        for (int i = 0; i < Math.Max(found.Length, checkpoint.PageChecksums.Count); i++)
        {
            if (i >= found.Length || i >= checkpoint.PageChecksums.Count || found[i] != checkpoint.PageChecksums[i])
                throw device.Damaged((firstPage + i) << checkpoint.PageBits,
                    $"the checksum of the next {1 << checkpoint.PageBits} bytes does not match the manifest");
        }
    }

    private static FasterKV<RevisionKey, SpanByte> Build(FasterOptions options, StoreDevice device, NoCheckpointManager manager)
    {
        FasterKV<RevisionKey, SpanByte> store = New(options, device, manager);
        new HybridLogPages(store, options.PageBits).ReleaseEmpty();
        device.FinalUntil = () => store.Log.SafeReadOnlyAddress;
        return store;
    }

    private static FasterKV<RevisionKey, SpanByte> New(FasterOptions options, StoreDevice device, NoCheckpointManager manager) => new(
        size: NoCheckpointManager.IndexBuckets,
        new LogSettings
        {
            LogDevice = device,
            PageSizeBits = options.PageBits,
            MemorySizeBits = options.MemoryBits,
            SegmentSizeBits = options.SegmentBits,
            MutableFraction = 0.1,
        },
        new CheckpointSettings { CheckpointManager = manager },
        comparer: new RevisionKey.Comparer(),
        variableLengthStructSettings: new VariableLengthStructSettings<RevisionKey, SpanByte> { valueLength = new SpanByteVarLenStruct() },
        tryRecoverLatest: false,
        concurrencyControlMode: ConcurrencyControlMode.None);
}
