using System.Globalization;
using EtcdNet.Protocol.Raftpb;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.WriteAhead;
using Google.Protobuf;

namespace EtcdNet.Storage.Etcd;

/// <summary>A file <c>member/snap/TERM-INDEX.snap</c>: who votes, and the v2 store, which has the members of the cluster.</summary>
/// <param name="Mark">The entry that it stands at.</param>
/// <param name="ConfState">Who votes.</param>
/// <param name="Store">The v2 store (<see cref="Bolt.EtcdV2Store"/>); empty in files of later releases.</param>
public sealed record EtcdSnapFile(WalSnapshotMark Mark, ConfState ConfState, ReadOnlyMemory<byte> Store)
{
    private const string Suffix = ".snap";

    /// <summary>The newest one that can be read and that the log counts on; the others are passed over, as etcd does. Null: there is none.</summary>
    public static EtcdSnapFile? FindNewest(IDisk disk, string directory, IReadOnlyCollection<WalSnapshotMark> marks)
    {
        foreach (string name in disk.List(directory).Where(static name => name.EndsWith(Suffix, StringComparison.Ordinal)).Reverse())
        {
            if (TryRead(disk, Path.Combine(directory, name)) is { } file && marks.Contains(file.Mark))
                return file;
        }
        return null;
    }

    /// <summary>Where a leader's database is between its arrival and the moment when it becomes <c>db</c>.</summary>
    public static string ReceivedDatabase(string directory, ulong index) =>
        Path.Combine(directory, index.ToString("x16", CultureInfo.InvariantCulture) + ".snap.db");

    private static EtcdSnapFile? TryRead(IDisk disk, string path)
    {
        try
        {
            var envelope = Protocol.Snappb.Snapshot.Parser.ParseFrom(disk.ReadAll(path, Array.MaxLength));
            if (envelope.Data.IsEmpty || Crc32C.Compute(envelope.Data.Span) != envelope.Crc)
                return null;
            Snapshot snapshot = Snapshot.Parser.ParseFrom(envelope.Data);
            if (snapshot.Metadata is null)
                return null;
            return new EtcdSnapFile(new WalSnapshotMark(snapshot.Metadata.Index, snapshot.Metadata.Term), snapshot.Metadata.ConfState ?? new ConfState(), snapshot.Data.Memory);
        }
        catch (Exception e) when (e is InvalidProtocolBufferException or InvalidDataException)
        {
            return null;
        }
    }
}
