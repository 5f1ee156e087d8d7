using EtcdNet.Core.Consensus.Snapshots;
using EtcdNet.Raft;
using EtcdNet.StateMachine;
using EtcdNet.Storage;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Faster;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;
using EtcdNet.Testing.Bolt;

namespace EtcdNet.Model.Replicas;

/// <content>Moves the state to a new disk.</content>
public sealed partial class DurableReplica
{
    /// <summary>Replaces the member with one that has received its state.</summary>
    public void Transfer(Arrival arrival)
    {
        StateImage image = Machine.Capture();
        using var stream = new MemoryStream();
        StateStream.Write(stream, image, _files.Backend);
        byte[] backup = arrival == Arrival.Restore ? DatabaseBytes.Of(Machine) : [];
        Stop();
        _disk = new SimDisk();
        var state = new HardState(1, 7, image.AppliedIndex);
        if (arrival is Arrival.Restore or Arrival.Import)
        {
            DataDirectoryBuilder.Make(
                _disk, Data, _options, _identity, arrival == Arrival.Import ? ReadStream : ReadBackup,
                _ => (state, []));
            _files = Open();
            return;
        }

        _files = Open();
        Install(stream, state);
        if (arrival == Arrival.Snapshot)
            return;
        Stop();
        _disk.DeleteDirectory(_files.Backend.Directory);
        _files = Open(peers: (_, _) => [ReadStream]);
        // Two checkpoints replace that of the lost store, which a restart would report.
        Checkpoint(wait: true);
        Checkpoint(wait: true);

        StateImage ReadStream(FasterBackend backend) => StateStream.Read(OpeningOf(stream), stream, backend);

        StateImage ReadBackup(FasterBackend backend)
        {
            _disk.Put("/backup", backup);
            using IDiskFile file = _disk.Open("/backup", DiskOpenMode.Read);
            var reader = new EtcdDatabaseReader(new BoltDatabase(file));
            StateImage read = reader.ReadState().ToImage(reader.CopyKeys(backend), image.AppliedIndex, 1);
            // The replicas must keep equal hashes, which also cover what a backup leaves out.
            return read with { SmallState = image.SmallState };
        }
    }

    private static byte[] OpeningOf(MemoryStream stream)
    {
        stream.Position = 0;
        return StateStream.ReadOpening(stream);
    }

    private void Install(MemoryStream stream, HardState state)
    {
        IncomingStore incoming = _files.BeginInstall();
        var received = new StateMachine.StateMachine(incoming.Backend, _minLeaseTtl);
        StateImage image = StateStream.Restore(OpeningOf(stream), stream, incoming.Backend, received, static () => { });
        incoming.Checkpointer.Begin(image).GetAwaiter().GetResult();
        _files.Wal.SaveSnapshot(new WalSnapshotMark(image.AppliedIndex, image.AppliedTerm), state);
        using FasterBackend replaced = _files.CompleteInstall(incoming);
        Machine.Adopt(received);
    }
}
