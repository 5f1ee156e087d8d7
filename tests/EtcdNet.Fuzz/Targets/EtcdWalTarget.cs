using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Raftpb;
using EtcdNet.Storage;
using EtcdNet.Storage.Etcd;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;
using EtcdNet.Testing.Etcd;
using Google.Protobuf;

namespace EtcdNet.Fuzz.Targets;

/// <summary>The reader of etcd's write-ahead log.</summary>
/// <remarks>
/// The first byte of each part is a record type or one of the commands below. Records get valid frames and checksums.
/// </remarks>
internal sealed class EtcdWalTarget : IFuzzTarget
{
    private const string Directory = "/wal";
    private const byte NewFile = 0;
    private const byte RawBytes = 7;

    public IEnumerable<string> Assemblies => ["EtcdNet.Storage", "EtcdNet.Protocol"];

    public IEnumerable<byte[]> Seeds()
    {
        byte[][] start = [Entry(1, 1), Entry(2, 1), Entry(3, 1), State(1, 2)];
        yield return Parts.Join([.. start, Entry(3, 2), State(2, 3), Snapshot(2, 1), [RawBytes, .. new byte[64]]]);
        yield return Parts.Join([.. start, Snapshot(5, 2), State(2, 5), Entry(6, 2)]);
        yield return Parts.Join([.. start, [NewFile, 4], State(1, 3), Entry(4, 1), Snapshot(3, 1)]);
        // The file ends inside a record.
        yield return Parts.Join([.. start, [RawBytes, 40, 0, 0, 0, 0, 0, 0, 0, 8, 2, 16, 1, 26, 34, 8, 0]]);
        yield return Parts.Join(
        [
            .. start, [(byte)EtcdWalRecordType.Checksum],
            Record(EtcdWalRecordType.Metadata, new Metadata { NodeID = 7, ClusterID = 9 }),
        ]);

        static byte[] Record(EtcdWalRecordType type, IMessage message) => [(byte)type, .. message.ToByteArray()];
        static byte[] State(ulong term, ulong commit) =>
            Record(EtcdWalRecordType.State, new HardState { Term = term, Vote = 7, Commit = commit });
        static byte[] Snapshot(ulong index, ulong term) =>
            Record(EtcdWalRecordType.Snapshot, new Protocol.Walpb.Snapshot { Index = index, Term = term });
        static byte[] Entry(ulong index, ulong term) => Record(
            EtcdWalRecordType.Entry,
            new Entry { Type = EntryType.EntryNormal, Index = index, Term = term, Data = ByteString.CopyFrom(1, 2) });
    }

    public bool Run(byte[] input)
    {
        var log = new EtcdLogScript(memberId: 7, clusterId: 9) { Reserved = 0 };
        foreach (byte[] part in Parts.Split(input).Where(static part => part.Length > 0))
        {
            if (part[0] == NewFile)
                log.Cut(firstIndex: part[^1]);
            else if (part[0] == RawBytes)
                log.Raw(part.AsSpan(1));
            else
                log.Append(part[0], part.Length > 1 ? ByteString.CopyFrom(part.AsSpan(1)) : null);
        }
        var disk = new SimDisk();
        log.Store(disk, Directory);
        try
        {
            Read(new EtcdWalReader(disk, Directory));
            return true;
        }
        catch (Exception error) when (error is WalCorruptedException or DataDirectoryException)
        {
            return false;
        }
    }

    private static void Read(EtcdWalReader reader)
    {
        EtcdWalSummary summary = reader.Summarize();
        WalSnapshotMark snapshot = summary.NewestSnapshot;
        IReadOnlyList<Raft.Entry> entries = reader.ReadEntries(snapshot, static (_, _, _) => true);
        foreach ((int position, Raft.Entry entry) in entries.Index())
            Check.That(entry.Index == snapshot.Index + 1 + (ulong)position, "entries are consecutive");
        Check.That(summary.HardState.Commit <= snapshot.Index + (ulong)entries.Count, "committed entries exist");
    }
}
