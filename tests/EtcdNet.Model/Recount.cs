using EtcdNet.Model.Naive;
using EtcdNet.Model.Replicas;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Leases;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Mvcc.Index;
using EtcdNet.StateMachine.Slabs;
using EtcdNet.StateMachine.Usage;
using Google.Protobuf;

namespace EtcdNet.Model;

/// <summary>Checks that every running total of a replica equals a recount.</summary>
internal static class Recount
{
    private static readonly ByteString _zero = ByteString.CopyFrom(0);

    public static void Check(IReplica replica, NaiveStore naive)
    {
        KeyValue[] live = [.. naive.Live(_zero, _zero, naive.Current)];
        CheckRecords(replica, naive);
        Expect(replica, "live keys", live.Length, replica.Machine.Store.Footprint.LiveKeys);
        CheckLeases(replica, naive, live);
        CheckPages(replica);
        CheckPrefixes(replica, live);
    }

    private static void CheckRecords(IReplica replica, NaiveStore naive)
    {
        Compactor compactor = replica.Machine.Compactor;
        long pruned = compactor.FinishedRevision;
        Change[] kept =
        [
            .. naive.Changes(_zero, _zero, 1, pruned).GroupBy(static change => change.Key)
                .Select(static versions => versions.Last())
                .Where(last => last.Pair is not null || last.At.Main == pruned),
            .. naive.Changes(_zero, _zero, pruned + 1, naive.Current),
        ];
        long bytes = kept.Sum(
            change => replica.Backend.StoredSizeOf((change.Pair ?? new KeyValue { Key = change.Key }).CalculateSize()));
        StoreFootprint footprint = replica.Machine.Store.Footprint;
        Expect(replica, "bytes in use", bytes, replica.Backend.SizeInUseInBytes + compactor.PassBytes);
        Expect(replica, "records", kept.Length, footprint.Revisions);
        if (!compactor.IsRunning)
            Expect(replica, "indexed keys", kept.DistinctBy(static change => change.Key).Count(), footprint.Keys);
    }

    private static void CheckLeases(IReplica replica, NaiveStore naive, KeyValue[] live)
    {
        var fresh = new LeaseStore(minTtl: 1);
        foreach (long id in naive.Leases.Keys)
            fresh.Grant(id, 1);
        foreach (KeyValue pair in live.Where(static pair => pair.Lease != 0))
            fresh.Attach(pair.Lease, pair.Key.Memory);
        Expect(replica, "leases", fresh.Count, replica.Machine.Store.Footprint.Leases);
        Expect(replica, "bytes for listing keys", fresh.Totals.ListBytes, replica.Machine.Leases.Totals.ListBytes);
    }

    // These sizes make up the memory quota. A copy of the index counts only the pages that its trees reach.
    private static void CheckPages(IReplica replica)
    {
        KeyIndex index = replica.Machine.Store.Index;
        var blocks = new Blocks();
        using (IndexImage image = index.CaptureImage())
            image.WriteTo(blocks);
        var copy = new KeyIndex(blocks);
        Expect(replica, "bytes of the index", copy.UsedBytes, index.UsedBytes);
        Expect(replica, "bytes for a second index", copy.CopyBytes, index.CopyBytes);
    }

    // Tracking starts at a store's first check, so the later checks see running totals.
    private static void CheckPrefixes(IReplica replica, KeyValue[] live)
    {
        MvccStore store = replica.Machine.Store;
        if (store.SizeObserver is not PrefixUsage usage)
        {
            byte[][] prefixes =
                [[], .. live.Select(static pair => pair.Key[0]).Distinct().Select(static b => new[] { b })];
            usage = PrefixUsage.Start(store, new PrefixSet(prefixes), () => PrefixUsage.Stop(store));
            usage.Count(CancellationToken.None);
        }
        for (int i = 0; i < usage.Prefixes.Count; i++)
        {
            KeyValue[] pairs = Array.FindAll(live, pair => pair.Key.Span.StartsWith(usage.Prefixes[i]));
            PrefixAmount amount = usage.AmountOf(i);
            Expect(replica, "keys with a prefix", pairs.Length, amount.Keys);
            Expect(replica, "bytes with a prefix", pairs.Sum(static pair => (long)pair.CalculateSize()), amount.Bytes);
        }
    }

    private static void Expect(IReplica replica, string name, long recounted, long running) => MismatchException.Unless(
        recounted == running, () => $"{replica.Name}: {recounted} {name} were recounted, but the total is {running}");

    private sealed class Blocks : IImageWriter, IImageReader
    {
        private readonly Queue<byte[]> _blocks = new();

        public void Write(ReadOnlySpan<byte> block) => _blocks.Enqueue(block.ToArray());

        public ReadOnlySpan<byte> Read() => _blocks.Dequeue();
    }
}
