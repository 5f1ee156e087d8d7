using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc.Index;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.Progress;
using EtcdNet.Storage.Records;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Storage;

/// <summary>
/// Builds a data directory from an external state, such as etcd's files. The result looks as if a new member had
/// installed a leader's snapshot. Until <see cref="Make"/> returns, the directory is incomplete but not marked as such,
/// so build it in a staging location, run the server's <c>StartupCheck</c> on it, and rename it afterwards.
/// </summary>
public static class DataDirectoryBuilder
{
    /// <summary>
    /// Writes a state's records to an empty backend, and returns the rest of the state for
    /// <see cref="StateMachine.StateMachine.Import"/>.
    /// </summary>
    public delegate StateImage StateSource(FasterBackend backend);

    /// <summary>Builds the directory and makes all of its files and entries durable.</summary>
    /// <param name="disk">The file system.</param>
    /// <param name="dataDirectory">A directory that does not exist or is empty.</param>
    /// <param name="options">The options with which the member will run.</param>
    /// <param name="identity">The member and cluster IDs.</param>
    /// <param name="source">Supplies the state.</param>
    /// <param name="log">Given the state's last entry, returns the hard state and the entries after it.</param>
    /// <returns>The stored state, with the count and checksum of its records.</returns>
    /// <exception cref="DataDirectoryException">The directory already holds a member.</exception>
    /// <exception cref="StateCorruptedException">The state is inconsistent.</exception>
    /// <exception cref="BackendCorruptedException">A record is corrupt.</exception>
    public static StateImage Make(
        IDisk disk, string dataDirectory, MemberFilesOptions options, WalMetadata identity, StateSource source, Func<EntryId, (HardState State, IReadOnlyList<Entry> Entries)> log)
    {
        using MemberFiles files = OpenNew(disk, dataDirectory, options);
        files.StartWithoutStore(identity);
        IncomingStore incoming = files.BeginInstall();
        incoming.Checkpointer.IsUrgent = true;
        try
        {
            (StateImage image, IndexImage? index) = Fill(incoming, source, options.Progress);
            options.Progress?.Begin("writing the checkpoint");
            incoming.Checkpointer.WaitForWorkAhead();
            incoming.Checkpointer.Begin(image, index).GetAwaiter().GetResult();
            var last = new EntryId(image.AppliedTerm, image.AppliedIndex);
            (HardState state, IReadOnlyList<Entry> entries) = log(last);
            // As in the WAL writer, the stored commit index must never be ahead of the stored entries.
            files.Wal.SaveSnapshot(new WalSnapshotMark(last.Index, last.Term), state with { Commit = last.Index });
            files.Wal.Save(state, entries);
            incoming.Checkpointer.Dispose();
            incoming.Backend.Dispose();
            return image;
        }
        catch
        {
            incoming.Abandon();
            throw;
        }
    }

    /// <summary>
    /// Builds a data directory without a checkpoint, from a complete log that starts at the first entry. The directory
    /// must be missing or empty.
    /// </summary>
    /// <exception cref="DataDirectoryException">The directory already holds a member.</exception>
    public static void MakeOfLog(IDisk disk, string dataDirectory, MemberFilesOptions options, WalMetadata identity, HardState state, IReadOnlyList<Entry> entries)
    {
        using MemberFiles files = OpenNew(disk, dataDirectory, options);
        files.StartWithoutStore(identity);
        files.Wal.Save(state, entries);
    }

    private static MemberFiles OpenNew(IDisk disk, string dataDirectory, MemberFilesOptions options)
    {
        MemberFiles files = MemberFiles.Open(disk, dataDirectory, options);
        if (files.IsNew)
            return files;
        files.Dispose();
        throw new DataDirectoryException($"{files.Directory.Root} already holds a member's data");
    }

    private static (StateImage, IndexImage?) Fill(IncomingStore incoming, StateSource source, ProgressMeter? progress)
    {
        FasterBackend backend = incoming.Backend;
        var machine = new StateMachine.StateMachine(backend, minLeaseTtl: 1);
        StateImage image = source(backend);
        // Verify and sync the records on another thread while this one builds the key index.
        incoming.Checkpointer.WorkAhead();
        machine.Import(image, new MeteredRecords(backend, backend.AppendedBytes, progress));
        image = machine.Capture();
        // As at shutdown, a startup is certain to follow. A saved index spares it from indexing the records again.
        bool savesIndex = incoming.Checkpointer.WantsIndex(image.RecordCount, isFinal: true);
        return (image, savesIndex ? machine.Store.CaptureIndex() : null);
    }
}
