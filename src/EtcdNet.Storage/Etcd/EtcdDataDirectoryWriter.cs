using System.Globalization;
using EtcdNet.Protocol.Raftpb;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Progress;
using EtcdNet.Storage.WriteAhead;
using Google.Protobuf;
using Entry = EtcdNet.Raft.Entry;
using HardState = EtcdNet.Raft.HardState;

namespace EtcdNet.Storage.Etcd;

/// <summary>
/// Writes a <c>member</c> directory for etcd 3.5 or later. <see cref="EtcdMemberFiles"/> describes the layout.
/// </summary>
public static class EtcdDataDirectoryWriter
{
    private const int ChunkBytes = 1 << 20;

    // Up to this release, etcd reads the cluster version from the v2 store. Later releases use the database.
    private static readonly Version s_lastOfV2Store = new(3, 5);

    /// <summary>Writes the directory and makes all of its files and entries durable.</summary>
    /// <param name="disk">The file system.</param>
    /// <param name="member">The directory to create. It must not exist.</param>
    /// <param name="state">The member's state.</param>
    /// <param name="log">The contents of the member's WAL.</param>
    /// <param name="progress">Receives the progress; may be null.</param>
    public static void Make(IDisk disk, string member, PinnedState state, EtcdLog log, ProgressMeter? progress = null)
    {
        string snap = Path.Combine(member, "snap");
        string wal = Path.Combine(member, "wal");
        foreach (string directory in new[] { member, snap, wal })
            disk.CreateDirectoryDurably(directory);
        ConfState configuration = ConfState.Parser.ParseFrom(state.ConfState.Span);
        WriteDatabase(disk, Path.Combine(snap, "db"), state, progress);
        progress?.Begin("writing the WAL");
        WriteSnapshot(disk, snap, state, log.Begin, configuration);
        EtcdWalWriter.Write(disk, wal, log.Metadata, log.Begin, configuration, log.State, log.Entries);
        disk.SyncDirectory(snap);
        disk.SyncDirectory(wal);
    }

    private static void WriteDatabase(IDisk disk, string path, PinnedState state, ProgressMeter? progress)
    {
        using BoltFile database = EtcdDatabase.Of(state);
        progress?.Begin("measuring the database");
        while (database.MeasureNext(ChunkBytes))
            progress?.Report(database.MeasuredBytes);
        progress?.Report(database.Size);
        progress?.Begin("writing the database", database.Size);
        using IDiskFile file = disk.Open(path, DiskOpenMode.Create);
        long written = 0;
        for (ReadOnlyMemory<byte> piece = database.WriteNext(ChunkBytes); !piece.IsEmpty; piece = database.WriteNext(ChunkBytes))
        {
            file.Write(written, piece.Span);
            written += piece.Length;
            progress?.Report(written);
        }
        file.Sync();
    }

    private static void WriteSnapshot(IDisk disk, string directory, PinnedState state, WalSnapshotMark mark, ConfState configuration)
    {
        // Omit a cluster version above 3.5, because etcd 3.5 would not start with it. Without a version, etcd
        // negotiates one as a new cluster does.
        bool isKnownThere = Version.TryParse(state.ClusterVersion, out Version? version) && new Version(version.Major, version.Minor) <= s_lastOfV2Store;
        var snapshot = new Snapshot
        {
            Data = UnsafeByteOperations.UnsafeWrap(EtcdV2Store.Of(state, isKnownThere ? state.ClusterVersion : "")),
            Metadata = new SnapshotMetadata { ConfState = configuration, Index = mark.Index, Term = mark.Term },
        };
        ByteString data = snapshot.ToByteString();
        string name = string.Create(CultureInfo.InvariantCulture, $"{mark.Term:x16}-{mark.Index:x16}.snap");
        disk.Replace(Path.Combine(directory, name), new Protocol.Snappb.Snapshot { Crc = Crc32C.Compute(data.Span), Data = data }.ToByteArray());
    }
}

/// <summary>The contents of a WAL to export to etcd.</summary>
/// <param name="Metadata">The member and cluster IDs.</param>
/// <param name="Begin">
/// The entry after which the WAL starts: the state's applied entry, or an earlier one with the same membership.
/// </param>
/// <param name="State">The term, vote and commit index.</param>
/// <param name="Entries">The entries after <paramref name="Begin"/>.</param>
public sealed record EtcdLog(WalMetadata Metadata, WalSnapshotMark Begin, HardState State, IReadOnlyList<Entry> Entries);
