using System.Text;
using EtcdNet.StateMachine;

namespace EtcdNet.Storage.Bolt;

/// <summary>The figures that etcd's <c>snapshot status</c> command reports for a database.</summary>
/// <param name="Hash">The CRC-32C of all bucket names and rows.</param>
/// <param name="Revision">The highest key revision, or 0 if there are no keys.</param>
/// <param name="TotalKeys">The number of rows in all buckets, as etcd 3.5 and earlier count them.</param>
/// <param name="TotalSize">The database size in bytes.</param>
public sealed record SnapshotStatus(uint Hash, long Revision, int TotalKeys, long TotalSize)
{
    /// <summary>Computes the status by reading every bucket.</summary>
    /// <exception cref="InvalidDataException">The database is damaged.</exception>
    public static SnapshotStatus Of(BoltDatabase database)
    {
        var status = new SnapshotStatus(~0u, 0, 0, database.Size);
        foreach (string bucket in database.Buckets)
            status = status.With(database, bucket);
        return status with { Hash = ~status.Hash };
    }

    private SnapshotStatus With(BoltDatabase database, string bucket)
    {
        uint hash = Crc32C.Update(Hash, Encoding.UTF8.GetBytes(bucket));
        (int rows, long newest) = (TotalKeys, Revision);
        foreach (BoltPair row in database.Pairs(bucket))
        {
            hash = Crc32C.Update(Crc32C.Update(hash, row.Key.Span), row.Value.Span);
            rows++;
            if (bucket == "key")
                newest = KeyRows.Parse(row.Key.Span, out _).Main;
        }
        return this with { Hash = hash, TotalKeys = rows, Revision = newest };
    }
}
