using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Records;
using EtcdNet.Testing;
using EtcdNet.Testing.Bolt;

namespace EtcdNet.Simulation;

/// <summary>Stands for an etcd member from which a state arrives, as a snapshot or as a data directory.</summary>
internal static class SimEtcd
{
    private const string Path = "/db";

    /// <summary>Exports a state as an etcd database, and imports that into a new state machine.</summary>
    public static StateMachine.StateMachine PassThrough(StateMachine.StateMachine machine)
    {
        var disk = new SimDisk();
        disk.Put(Path, DatabaseBytes.Of(machine));
        using IDiskFile file = disk.Open(Path, DiskOpenMode.Read);
        var reader = new EtcdDatabaseReader(new BoltDatabase(file));
        EtcdState state = reader.ReadState();
        // etcd keeps these outside its database.
        var small = SmallState.Parser.ParseFrom(machine.Capture().SmallState.Span);
        (state.Small.ConfState, state.Small.V2) = (small.ConfState, small.V2);
        StateMachine.StateMachine imported = SimStore.NewMachine();
        var backend = (MemoryBackend)imported.Backend.Current;
        imported.Import(state.ToImage(reader.CopyKeys(backend), state.Index, state.Term), backend);
        return imported;
    }
}
