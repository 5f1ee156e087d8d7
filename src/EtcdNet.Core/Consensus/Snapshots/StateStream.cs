using System.Buffers.Binary;
using EtcdNet.Memory;
using EtcdNet.StateMachine;
using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Progress;

namespace EtcdNet.Core.Consensus.Snapshots;

/// <summary>
/// The snapshot format between EtcdNet members, with field sizes in bytes:
/// <code>
/// magic 8 · length of the head 4 · CRC-32C of the head 4
/// head: applied index, term, revision, compact revision, finished compact revision, record count, CRC sum (8 each), small state
/// records, any order: main revision 8 · sub revision 4 · tombstone 1 · length 4 · KeyValue bytes
/// end: 0 as main revision · number of records 8
/// </code>
/// Numbers are little-endian. The records need no checksum of their own: count and CRC sum in the head cover them.
/// </summary>
internal static class StateStream
{
    private const ulong Magic = 0x3153_6574_6174_5345; // arbitrary; the last digit is the version
    private const int OpeningBytes = 16;
    private const int HeadNumbers = 7;
    private const int RecordHeaderBytes = 17;
    private const int HeadBytesMax = 256 << 20;
    private const int RecordBytesMax = 64 << 20;
    private const long BytesPerCheck = 1 << 20;

    /// <summary>Writes a snapshot.</summary>
    /// <param name="stream">The destination.</param>
    /// <param name="image">All state except the records.</param>
    /// <param name="records">
    /// Yields each record once. It may include dead records and records newer than the image.
    /// </param>
    public static void Write(Stream stream, StateImage image, IRecordSource records)
    {
        WriteHead(stream, image);
        byte[] header = new byte[RecordHeaderBytes];
        ulong count = 0;
        records.Scan((revision, info, bytes) =>
        {
            if (revision.Main > image.Revision)
                return;
            BinaryPrimitives.WriteInt64LittleEndian(header, revision.Main);
            BinaryPrimitives.WriteInt32LittleEndian(header.AsSpan(8), revision.Sub);
            header[12] = info.Tombstone ? (byte)1 : (byte)0;
            BinaryPrimitives.WriteInt32LittleEndian(header.AsSpan(13), bytes.Length);
            stream.Write(header);
            stream.Write(bytes);
            count++;
        });
        BinaryPrimitives.WriteInt64LittleEndian(header, 0);
        BinaryPrimitives.WriteUInt64LittleEndian(header.AsSpan(8), count);
        stream.Write(header, 0, 16);
        stream.Flush();
    }

    /// <summary>Reads the first bytes of a stream, which identify its format.</summary>
    /// <exception cref="EndOfStreamException">The stream is too short.</exception>
    public static byte[] ReadOpening(Stream stream)
    {
        byte[] opening = new byte[OpeningBytes];
        stream.ReadExactly(opening);
        return opening;
    }

    /// <summary>Reads a snapshot and writes its records to an empty backend.</summary>
    /// <param name="opening">The result of <see cref="ReadOpening"/>.</param>
    /// <param name="stream">The rest of the stream.</param>
    /// <param name="backend">The destination.</param>
    /// <param name="more">Called about once per MiB; may throw to abort.</param>
    /// <param name="begun">Called with the image before the records are read; may throw to abort.</param>
    /// <param name="progress">Receives the size of each record; may be null.</param>
    /// <exception cref="InvalidDataException">The stream is not a snapshot, or is corrupted.</exception>
    /// <exception cref="EndOfStreamException">The stream is truncated.</exception>
    public static StateImage Read(
        ReadOnlySpan<byte> opening, Stream stream, IBackend backend, Action? more = null,
        Action<StateImage>? begun = null, ProgressMeter? progress = null)
    {
        StateImage image = ReadHead(opening, stream);
        begun?.Invoke(image);
        ReadRecords(stream, image, backend, visitor: null, more, progress);
        return image;
    }

    /// <summary>
    /// Reads a snapshot into an empty backend and a new state machine that uses it. The key index is built as the
    /// records arrive, so they are not read back. Throws like <see cref="Read"/>.
    /// </summary>
    /// <exception cref="StateCorruptedException">The records do not match the image.</exception>
    public static StateImage Restore(
        ReadOnlySpan<byte> opening, Stream stream, IBackend backend, StateMachine.StateMachine machine, Action more)
    {
        StateImage image = ReadHead(opening, stream);
        machine.Restore(image, new ArrivingRecords(stream, image, backend, more));
        return image;
    }

    private static void ReadRecords(
        Stream stream, StateImage image, IBackend backend, RecordVisitor? visitor, Action? more,
        ProgressMeter? progress)
    {
        long sinceCheck = BytesPerCheck;
        byte[] header = new byte[RecordHeaderBytes];
        byte[] bytes = BoundedArrayPool.Instance.Rent(4096);
        ulong count = 0;
        try
        {
            while (true)
            {
                stream.ReadExactly(header, 0, 16);
                long main = BinaryPrimitives.ReadInt64LittleEndian(header);
                if (main == 0)
                    break;
                stream.ReadExactly(header, 16, 1);
                int length = BinaryPrimitives.ReadInt32LittleEndian(header.AsSpan(13));
                if (length is < 0 or > RecordBytesMax || header[12] > 1 || main < 0 || main > image.Revision)
                    throw new InvalidDataException($"the state is damaged: record of revision {main} with {length} bytes");
                if (length > bytes.Length)
                {
                    CheckFits(length);
                    BoundedArrayPool.Instance.Replace(ref bytes, length);
                }
                stream.ReadExactly(bytes, 0, length);
                var revision = new Revision(main, BinaryPrimitives.ReadInt32LittleEndian(header.AsSpan(8)));
                progress?.Add(length + RecordHeaderBytes);
                sinceCheck += length + RecordHeaderBytes;
                if (sinceCheck >= BytesPerCheck)
                {
                    more?.Invoke();
                    sinceCheck = 0;
                }
                RecordInfo info = backend.Put(revision, header[12] == 1, bytes.AsSpan(0, length));
                visitor?.Invoke(revision, info, bytes.AsSpan(0, length));
                count++;
            }
        }
        finally
        {
            BoundedArrayPool.Instance.Return(bytes);
        }
        if (BinaryPrimitives.ReadUInt64LittleEndian(header.AsSpan(8)) != count)
            throw new InvalidDataException("the state is damaged: the record count does not match");
    }

    private static void CheckFits(int length)
    {
        if (HeapCapacity.IsExceededBy(length))
            throw new InvalidDataException($"the state is damaged, or a part of {length} bytes exceeds the heap limit");
    }

    private static void WriteHead(Stream stream, StateImage image)
    {
        byte[] head = new byte[8 * HeadNumbers];
        BinaryPrimitives.WriteUInt64LittleEndian(head, image.AppliedIndex);
        BinaryPrimitives.WriteUInt64LittleEndian(head.AsSpan(8), image.AppliedTerm);
        BinaryPrimitives.WriteInt64LittleEndian(head.AsSpan(16), image.Revision);
        BinaryPrimitives.WriteInt64LittleEndian(head.AsSpan(24), image.CompactRevision);
        BinaryPrimitives.WriteInt64LittleEndian(head.AsSpan(32), image.FinishedCompactRevision);
        BinaryPrimitives.WriteInt64LittleEndian(head.AsSpan(40), image.RecordCount);
        BinaryPrimitives.WriteUInt64LittleEndian(head.AsSpan(48), image.RecordCrcSum);
        ReadOnlySpan<byte> small = image.SmallState.Span;
        byte[] opening = new byte[OpeningBytes];
        BinaryPrimitives.WriteUInt64LittleEndian(opening, Magic);
        BinaryPrimitives.WriteInt32LittleEndian(opening.AsSpan(8), head.Length + small.Length);
        BinaryPrimitives.WriteUInt32LittleEndian(opening.AsSpan(12), ~Crc32C.Update(~Crc32C.Compute(head), small));
        stream.Write(opening);
        stream.Write(head);
        stream.Write(small);
    }

    private static StateImage ReadHead(ReadOnlySpan<byte> opening, Stream stream)
    {
        int length = BinaryPrimitives.ReadInt32LittleEndian(opening[8..]);
        if (BinaryPrimitives.ReadUInt64LittleEndian(opening) != Magic || length is < 8 * HeadNumbers or > HeadBytesMax)
            throw new InvalidDataException("the stream is not a snapshot in a supported format");
        CheckFits(length);
        byte[] head = LargeObjects.NewBytes(length);
        stream.ReadExactly(head);
        if (Crc32C.Compute(head) != BinaryPrimitives.ReadUInt32LittleEndian(opening[12..]))
            throw new InvalidDataException("the state is damaged: the header checksum does not match");
        return new StateImage(
            BinaryPrimitives.ReadUInt64LittleEndian(head), BinaryPrimitives.ReadUInt64LittleEndian(head.AsSpan(8)),
            BinaryPrimitives.ReadInt64LittleEndian(head.AsSpan(16)), BinaryPrimitives.ReadInt64LittleEndian(head.AsSpan(24)),
            BinaryPrimitives.ReadInt64LittleEndian(head.AsSpan(32)), BinaryPrimitives.ReadInt64LittleEndian(head.AsSpan(40)),
            BinaryPrimitives.ReadUInt64LittleEndian(head.AsSpan(48)), head.AsMemory(8 * HeadNumbers));
    }

    /// <summary>The records of a stream, each of which is stored before it is visited. Scan them only once.</summary>
    private sealed class ArrivingRecords(Stream stream, StateImage image, IBackend backend, Action more) : IRecordSource
    {
        public void Scan(RecordVisitor visitor) => ReadRecords(stream, image, backend, visitor, more, progress: null);
    }
}
