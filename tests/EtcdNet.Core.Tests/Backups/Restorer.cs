using EtcdNet.Operations.Backups;
using EtcdNet.Operations.Migration;
using EtcdNet.Raft;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Records;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Core.Tests.Backups;

/// <summary>Copies the files of a destination into a real directory and restores from there.</summary>
internal sealed class Restorer : IDisposable
{
    private readonly TempDirectory _directory = new();

    public Restorer(IEnumerable<KeyValuePair<string, byte[]>> files)
    {
        Directory.CreateDirectory(_directory.At("backups"));
        foreach ((string name, byte[] bytes) in files)
            File.WriteAllBytes(PathOf(name), bytes);
    }

    /// <summary>Where <see cref="Restore"/> creates the member.</summary>
    public string DataDirectory => _directory.At("restored");

    public void Dispose() => _directory.Dispose();

    /// <summary>Does what <c>etcdnet snapshot restore --to-revision</c> does.</summary>
    public RestoredMember Restore(BackupName backup, long revision) => SnapshotRestore.Run(new RestorePlan
    {
        File = PathOf(backup),
        DataDirectory = DataDirectory,
        Name = "m",
        Cluster = new Dictionary<string, IReadOnlyList<string>> { ["m"] = ["http://127.0.0.1:2380"] },
        ClusterToken = "t",
        ToRevision = revision,
    });

    /// <summary>Replays in memory from a backup to a revision, and compares every revision with the original.</summary>
    public void AssertRestores(BackupName backup, long last, StateMachine.StateMachine original)
    {
        StateMachine.StateMachine machine = Load(backup);
        using IEnumerator<Entry> entries =
            LogReplay.EntriesAfter(PathOf(backup), backup, machine.ConsistentIndex).GetEnumerator();
        for (long revision = backup.Revision; revision <= last; revision++)
        {
            bool isReached = revision == backup.Revision || new LogReplay(machine).TryReach(revision, Rest(entries));
            Assert.True(isReached, $"revision {revision} cannot be restored from {backup}");
            Assert.Equal(
                (revision, original.Store.Hash(revision).Hash),
                (machine.Store.CurrentRevision, machine.Store.Hash(0).Hash));
        }
    }

    private static IEnumerable<Entry> Rest(IEnumerator<Entry> entries)
    {
        while (entries.MoveNext())
            yield return entries.Current;
    }

    private StateMachine.StateMachine Load(BackupName backup)
    {
        using IDiskFile file = FileDisk.Create().Open(PathOf(backup), DiskOpenMode.Read);
        var reader = new EtcdDatabaseReader(new BoltDatabase(file));
        var backend = new MemoryBackend();
        EtcdState state = reader.ReadBackupState();
        var machine = new StateMachine.StateMachine(backend, minLeaseTtl: 2);
        machine.Import(state.ToImage(reader.CopyKeys(backend), state.Index, state.Term), backend);
        return machine;
    }

    private string PathOf(object name) => Path.Combine(_directory.At("backups"), $"{name}");
}
