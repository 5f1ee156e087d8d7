using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.StateMachine.Usage;
using Google.Protobuf;

namespace EtcdNet.Storage.Bolt;

/// <summary>Computes the usage of the keys in a snapshot file.</summary>
public static class SnapshotUsage
{
    /// <summary>Verifies the file's checksum, if it has one, and reads all of its keys.</summary>
    /// <exception cref="InvalidDataException">The file is damaged or is not an etcd database.</exception>
    public static UsageResponse Of(SnapshotFile file, UsageRequest request)
    {
        if (!file.IsPlainDatabase)
            file.VerifyChecksum();
        BoltDatabase database = file.OpenDatabase();
        EtcdState state = new EtcdDatabaseReader(database).ReadState();
        var table = new UsageTable(request, Math.Max(0, state.Small.CompactRevision));
        long newest = Math.Max(1, table.CompactRevision);
        foreach (BoltPair row in database.Pairs("key"))
        {
            Revision revision = KeyRows.Parse(row.Key.Span, out bool isTombstone);
            table.Add(Parse(revision, row.Value.Span), revision.Main, isTombstone);
            newest = Math.Max(newest, revision.Main);
        }
        return table.Finish(newest);
    }

    internal static KeyValue Parse(Revision revision, ReadOnlySpan<byte> record)
    {
        try
        {
            return KeyValue.Parser.ParseFrom(record);
        }
        catch (InvalidProtocolBufferException error)
        {
            throw new InvalidDataException(
                $"the database is damaged: the record of revision {revision} is not a valid KeyValue", error);
        }
    }
}
