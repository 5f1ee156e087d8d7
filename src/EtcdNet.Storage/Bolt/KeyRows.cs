using System.Buffers.Binary;
using EtcdNet.StateMachine.Mvcc;

namespace EtcdNet.Storage.Bolt;

/// <summary>
/// Encodes the rows of etcd's <c>key</c> bucket. A row's key is the main revision (8 bytes, big-endian), <c>_</c>, the
/// sub revision (8 bytes), and <c>t</c> for a tombstone. Its value is the serialized KeyValue, exactly as stored.
/// </summary>
internal static class KeyRows
{
    private const int NameBytes = 17;
    private const byte Separator = (byte)'_';
    private const byte TombstoneMark = (byte)'t';

    /// <summary>Returns all rows, oldest first. They rewind the history, so only one pass may run at a time.</summary>
    public static IBoltRows Of(PinnedHistory history) => new HistoryRows(history);

    /// <summary>Encodes a revision as a row key.</summary>
    public static byte[] Name(Revision revision, bool isTombstone)
    {
        byte[] name = new byte[NameBytes + (isTombstone ? 1 : 0)];
        Write(name, revision, isTombstone);
        return name;
    }

    /// <summary>Decodes a row key.</summary>
    /// <exception cref="InvalidDataException">The key is not a valid revision.</exception>
    public static Revision Parse(ReadOnlySpan<byte> name, out bool isTombstone)
    {
        isTombstone = name.Length == NameBytes + 1 && name[NameBytes] == TombstoneMark;
        long main = name.Length >= NameBytes ? BinaryPrimitives.ReadInt64BigEndian(name) : 0;
        long sub = main > 0 ? BinaryPrimitives.ReadInt64BigEndian(name[(sizeof(long) + 1)..]) : -1;
        return name.Length == (isTombstone ? NameBytes + 1 : NameBytes) && name[sizeof(long)] == Separator && sub is >= 0 and <= int.MaxValue
            ? new Revision(main, (int)sub)
            : throw new InvalidDataException(
                $"the database is damaged: {Convert.ToHexStringLower(name)} is not a revision");
    }

    /// <summary>Encodes a number as 8 big-endian bytes, as etcd does.</summary>
    public static byte[] BigEndian(ulong number)
    {
        byte[] bytes = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64BigEndian(bytes, number);
        return bytes;
    }

    private static int Write(Span<byte> name, Revision revision, bool isTombstone)
    {
        BinaryPrimitives.WriteInt64BigEndian(name, revision.Main);
        name[sizeof(long)] = Separator;
        BinaryPrimitives.WriteInt64BigEndian(name[(sizeof(long) + 1)..], revision.Sub);
        if (!isTombstone)
            return NameBytes;
        name[NameBytes] = TombstoneMark;
        return NameBytes + 1;
    }

    private sealed class HistoryRows(PinnedHistory history) : IBoltRows, IHistoryVisitor
    {
        private readonly byte[] _name = new byte[NameBytes + 1];
        private BoltTree? _tree;

        public void Rewind() => history.Rewind();

        public bool MeasureNext(BoltTree tree)
        {
            if (!history.TryMeasureNext(out Revision revision, out bool isTombstone, out int size))
                return false;
            tree.AddSize(_name.AsSpan(0, Write(_name, revision, isTombstone)), size);
            return true;
        }

        public bool WriteNext(BoltTree tree)
        {
            _tree = tree;
            return history.TryReadBatch(this);
        }

        public void Add(Revision revision, bool isTombstone, ReadOnlySpan<byte> keyValue) =>
            _tree!.Add(_name.AsSpan(0, Write(_name, revision, isTombstone)), keyValue);
    }
}
