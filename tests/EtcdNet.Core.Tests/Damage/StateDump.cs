using System.Globalization;
using System.Text;
using EtcdNet.Core.Options;
using EtcdNet.Core.Persistence;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Raft;
using EtcdNet.Raft.Membership;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Leases;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using Google.Protobuf;
using Serilog.Core;

namespace EtcdNet.Core.Tests.Damage;

/// <summary>Formats all client-visible state of a member as text, for comparison.</summary>
internal static class StateDump
{
    /// <summary>Recovers a member as startup does, applies its log and formats the state.</summary>
    /// <param name="options">The member's options.</param>
    /// <param name="disk">The disk that holds the data directory.</param>
    /// <param name="upTo">The index of the last entry to apply.</param>
    /// <returns>The last index in the log, and the state.</returns>
    public static (ulong LastIndex, string State) OfRecovered(MemberOptions options, IDisk disk, ulong upTo = ulong.MaxValue)
    {
        using MemberStorage storage = MemberStorage.Open(options, disk, TimeProvider.System, Logger.None, null);
        ApplyAll(storage, upTo);
        return (storage.Entries.LastIndex, Of(storage.Machine));
    }

    /// <summary>Applies the log entries after the checkpoint, up to the given index.</summary>
    public static void ApplyAll(MemberStorage storage, ulong upTo)
    {
        ulong first = Math.Max(storage.Entries.FirstIndex, storage.Machine.ConsistentIndex + 1);
        foreach (Entry entry in storage.Entries.Entries(first, Math.Min(upTo, storage.Entries.LastIndex) + 1, ulong.MaxValue))
            Apply(storage.Machine, entry);
    }

    /// <summary>Formats the state of a state machine.</summary>
    public static string Of(StateMachine.StateMachine machine)
    {
        MvccStore store = machine.Store;
        var text = new StringBuilder();
        Line(text, $"revision {store.CurrentRevision} compacted {store.CompactRevision} keys {store.LiveKeys} hash {machine.HashKv(0).Hash} all {machine.Hash()}");
        long oldest = Math.Max(1, store.CompactRevision);
        foreach (long revision in new[] { oldest, (oldest + store.CurrentRevision) / 2, store.CurrentRevision })
            AddKeys(text, store, revision);
        AddHistory(text, store);
        foreach (Lease lease in machine.Leases.Snapshot().OrderBy(lease => lease.Id))
        {
            IEnumerable<string> keys = machine.Leases.KeysOf(lease.Id).Select(key => Encoding.UTF8.GetString(key.Span)).Order(StringComparer.Ordinal);
            Line(text, $"lease {lease.Id} ttl {lease.Ttl} keys {string.Join(',', keys)}");
        }

        return text.ToString();
    }

    private static void AddKeys(StringBuilder text, MvccStore store, long revision)
    {
        ByteString all = ByteString.CopyFrom(0);
        // Skip the hash at the compact revision: like etcd, a member that ran the compaction keeps the hash from before
        // it.
        Line(text, $"at {revision}, hash {(revision == store.CompactRevision ? 0 : store.Hash(revision).Hash)}");
        foreach (KeyValue kv in store.Range(new RangeRequest { Key = all, RangeEnd = all, Revision = revision }).Kvs)
            AddKey(text, kv);
    }

    private static void AddHistory(StringBuilder text, MvccStore store)
    {
        long to = store.CurrentRevision;
        long from = store.CompactRevision + 1;
        if (from > to)
            return;
        var events = new List<StoreEvent>();
        using IHistoryCursor cursor = store.Open(new byte[1], new byte[1], from, to);
        while (cursor.ReadNext(events, 1000) < to)
        {
        }

        foreach (StoreEvent change in events)
        {
            text.Append(CultureInfo.InvariantCulture, $"{change.Revision} ");
            AddKey(text, change.KeyValue);
        }
    }

    private static void AddKey(StringBuilder text, KeyValue kv) => Line(
        text,
        $"{kv.Key.ToStringUtf8()} {kv.CreateRevision} {kv.ModRevision} {kv.Version} {kv.Lease} {kv.Value.Length} {Crc32C.Compute(kv.Value.Span):x8}");

    private static void Line(StringBuilder text, FormattableString line) =>
        text.Append(line.ToString(CultureInfo.InvariantCulture)).Append('\n');

    private static void Apply(StateMachine.StateMachine machine, in Entry entry)
    {
        if (entry.Type == EntryType.ConfChange)
        {
            var change = entry.ReadSingleChange();
            ConfState after = ConfStateChange.After(ConfState.Parse(machine.ConfState), change.AsV2());
            machine.ApplyConfChange(entry.Index, entry.Term, change, after.ToProtobuf().ToByteArray());
        }
        else if (entry.Data.IsEmpty)
        {
            machine.ApplyEmpty(entry.Index, entry.Term);
        }
        else
        {
            machine.Apply(entry.Index, entry.Term, InternalRaftRequest.Parser.ParseFrom(entry.Data.Span));
        }
    }
}
