using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Storage.Snapshots;
using Google.Protobuf;

namespace EtcdNet.Cli.Undo;

/// <summary>What happens to keys with leases.</summary>
internal enum LeaseRule
{
    /// <summary>A key gets its former lease, and is left out if that lease has ended.</summary>
    Keep,

    /// <summary>A key is left out if it has or had a lease.</summary>
    Skip,

    /// <summary>A key is written without a lease.</summary>
    Detach,
}

/// <summary>
/// The writes of a revert or load. They are kept in a temporary file, so that exactly what was shown is applied, even
/// after a compaction, and memory does not grow with their number.
/// </summary>
internal sealed class WritePlan(
    LiveKeys cluster, LeaseRule rule, bool keepsOldValues, Action<KeyChange, long> onLeftOut) : IDisposable
{
    private readonly BufferedStream _file = new(ScratchFile.Create(Path.GetTempPath(), "the keys"), 1 << 16);

    public ChangeCounts Counts { get; } = new();

    /// <summary>The total size of the writes.</summary>
    public long Bytes { get; private set; }

    /// <summary>The number of planned keys that have or get a lease.</summary>
    public long Leased { get; private set; }

    /// <summary>The number of keys that the lease rule excludes.</summary>
    public long LeftOut { get; private set; }

    /// <summary>Plans the write that takes a key from its current state to the wanted one, if one is needed.</summary>
    public async Task AddAsync(KeyChange change)
    {
        if (rule == LeaseRule.Detach && change is { IsDifferent: true, After: { } wanted })
            wanted.Lease = 0;
        if (!change.IsDifferent)
            return;
        long lease = change.After?.Lease ?? 0;
        bool isLeased = lease != 0 || change.Before is { Lease: not 0 };
        if (rule == LeaseRule.Skip ? isLeased : lease != 0 && !await cluster.HasLeaseAsync(lease).ConfigureAwait(false))
        {
            onLeftOut(change, ++LeftOut);
            return;
        }
        Counts.Add(change);
        Leased += isLeased ? 1 : 0;
        Bytes += LiveKeys.SizeOf(change);
        if (!keepsOldValues)
            change.Before?.Value = ByteString.Empty;
        Append(change.ToEvent().ToByteArray());
    }

    /// <summary>Returns the writes from the start. They have the current values only on request.</summary>
    public IEnumerable<KeyChange> Read()
    {
        _file.Position = 0;
        byte[] length = new byte[sizeof(int)];
        for (long i = 0; i < Counts.Total; i++)
        {
            _file.ReadExactly(length);
            byte[] record = new byte[BitConverter.ToInt32(length)];
            _file.ReadExactly(record);
            yield return KeyChange.Of(Event.Parser.ParseFrom(record));
        }
    }

    public void Dispose() => _file.Dispose();

    private void Append(byte[] record)
    {
        _file.Write(BitConverter.GetBytes(record.Length));
        _file.Write(record);
    }
}
