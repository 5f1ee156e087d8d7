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
        var device = new StoreDevice(disk, directory, options.SegmentBits);
        FasterKV<RevisionKey, SpanByte> store = Build(options, device, new NoCheckpointManager());
        device.StartAt(0);
        return new FasterBackend(
            directory, options, device, Task.FromResult(store), new RecordIndex(), new HybridLogTotals(),
                recovered: null)
        {
            _verifier = new StoreVerifier(device, options.PageBits, 0),
        };
    }

    /// <summary>
    /// Recovers the store of a checkpoint. FASTER trusts the lengths and links in its files, so every record's checksum
    /// is verified first. FASTER's own recovery then runs in the background. Before writing, the caller must scan
    /// <see cref="RecoveredRecords"/> and compare their count and CRC sum with the checkpoint's
    /// <see cref="StateMachine.StateImage"/>.
    /// </summary>
    /// <exception cref="StoreCorruptedException">The store is corrupt. Try an older checkpoint.</exception>
    public static FasterBackend Recover(
        IDisk disk, Checkpoint checkpoint, FasterOptions? options = null, ProgressMeter? progress = null)
    {
        options = (options ?? new FasterOptions()) with { PageBits = checkpoint.PageBits, SegmentBits = checkpoint.SegmentBits };
        options = options with { MemoryBits = Math.Max(options.MemoryBits, options.PageBits + 2) };
        options.Validate();
        if (!disk.DirectoryExists(checkpoint.StoreDirectory))
            throw new StoreCorruptedException(checkpoint.StoreDirectory, 0, "the directory is missing");
        var device = new StoreDevice(disk, checkpoint.StoreDirectory, checkpoint.SegmentBits);
        try
        {
            device.DropCacheAfter(checkpoint.TailAddress);
            var verifier = new StoreVerifier(device, checkpoint.PageBits, checkpoint.BeginAddress);
            uint[] sums = verifier.Extend(checkpoint.BeginAddress, checkpoint.TailAddress, learn: true, progress);
            CompareSums(device, checkpoint, sums);
            var index = new RecordIndex();
            var totals = new HybridLogTotals();
            // Recover FASTER in the background. The caller can scan the records without it in the meantime.
            Task<FasterKV<RevisionKey, SpanByte>> opening =
                Task.Run(() => Reopen(device, checkpoint, options, index, totals));
            var backend = new FasterBackend(
                checkpoint.StoreDirectory, options, device, opening, index, totals, checkpoint)
            {
                _verifier = verifier,
            };
            backend.RecoveredRecords = new MeteredRecords(
                new StoreFileRecords(device, checkpoint, backend), checkpoint.TailAddress - checkpoint.BeginAddress,
                progress);
            return backend;
        }
        catch
        {
            device.Dispose();
            throw;
        }
    }

    private static FasterKV<RevisionKey, SpanByte> Reopen(
        StoreDevice device, Checkpoint checkpoint, FasterOptions options, RecordIndex index, HybridLogTotals totals)
    {
        var manager = new NoCheckpointManager();
        FasterKV<RevisionKey, SpanByte> store = Build(options, device, manager);
        device.StartAt(checkpoint.TailAddress);
        if (checkpoint.TailAddress > store.Log.TailAddress)
            store.Recover(default, manager.Offer(checkpoint.BeginAddress, checkpoint.TailAddress));
        if (StoreDevice.TakeReadFailure() is { } failure)
            throw failure;
        if (store.Log.TailAddress != checkpoint.TailAddress || store.Log.BeginAddress != checkpoint.BeginAddress)
            throw device.Damaged(checkpoint.TailAddress, $"recovery of address {checkpoint.TailAddress} ended at {store.Log.TailAddress}");
        index.BeginAddress = checkpoint.BeginAddress;
        long previousEnd = checkpoint.BeginAddress;
        StoreFileRecords.Walk(device, checkpoint, (in record) =>
        {
            index.Add(record.Key.Hash, new RecordPlace(record.Address, (int)(record.NextAddress - record.Address)));
            totals.Add(record.Key, previousEnd, record.Address);
            previousEnd = record.NextAddress;
        });
        return store;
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
        size: 16,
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
