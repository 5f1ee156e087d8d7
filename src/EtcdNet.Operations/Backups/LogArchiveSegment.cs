using System.Security.Cryptography;
using EtcdNet.Protocol.Wire;
using EtcdNet.Raft;
using Google.Protobuf;

namespace EtcdNet.Operations.Backups;

/// <summary>
/// The format of an archived log file: length-prefixed raftpb.Entry messages, followed by the SHA-256 of those bytes.
/// </summary>
/// <remarks>
/// The first message can begin with extra fields, which EtcdNet 0.2.0 ignores: for each <see cref="TimeMark"/>, three
/// fixed64 with its index and the UTC ticks of its times.
/// </remarks>
public static class LogArchiveSegment
{
    private const uint MarkTag = (1000 << 3) | (uint)WireFormat.WireType.LengthDelimited;
    private const int MarkBytes = 3 * sizeof(long);

    // With the tag and the length.
    private const int MarkFieldBytes = MarkBytes + 3;

    /// <summary>Encodes at least one entry, and any marks, as a file.</summary>
    public static byte[] Write(IReadOnlyList<Entry> entries, params IReadOnlyList<TimeMark> marks)
    {
        byte[] file = new byte[SizeOf(entries, marks.Count)];
        using var output = new CodedOutputStream(file);
        output.WriteLength(LengthOf(entries[0], marks.Count));
        foreach (TimeMark mark in marks)
        {
            output.WriteTag(MarkTag);
            output.WriteLength(MarkBytes);
            output.WriteFixed64(mark.Index);
            output.WriteSFixed64(mark.AppliedBy.UtcTicks);
            output.WriteSFixed64(mark.CompleteAt.UtcTicks);
        }
        output.WriteRawMessage(MessageOf(entries[0]));
        for (int i = 1; i < entries.Count; i++)
            output.WriteMessage(MessageOf(entries[i]));
        SHA256.HashData(file.AsSpan(..^SHA256.HashSizeInBytes), file.AsSpan(^SHA256.HashSizeInBytes));
        return file;
    }

    /// <summary>Returns the size of the file with these entries and this number of marks.</summary>
    public static int SizeOf(IReadOnlyList<Entry> entries, int marks) =>
        entries.Select((entry, i) => LengthOf(entry, i == 0 ? marks : 0))
            .Sum(static length => CodedOutputStream.ComputeLengthSize(length) + length) + SHA256.HashSizeInBytes;

    /// <summary>Decodes the entries of a file. Their data refers to its memory.</summary>
    /// <exception cref="InvalidDataException">The file is corrupt.</exception>
    public static IReadOnlyList<Entry> Read(ReadOnlyMemory<byte> file)
    {
        int length = file.Length - SHA256.HashSizeInBytes;
        if (length < 0 || !SHA256.HashData(file.Span[..length]).AsSpan().SequenceEqual(file.Span[length..]))
            throw new InvalidDataException("the file is corrupt: its checksum does not match");
        var entries = new List<Entry>();
        for (var reader = new FieldReader(file.Span[..length]); !reader.AtEnd;)
        {
            entries.Add(reader.TryReadBytes(out ReadOnlySpan<byte> message)
                ? ReadEntry(file.Slice(reader.Position - message.Length, message.Length))
                : throw Malformed());
        }
        return entries;
    }

    /// <summary>Decodes the marks of a file in which <see cref="Read"/> has found entries.</summary>
    internal static List<TimeMark> ReadMarks(byte[] file)
    {
        using var input = new CodedInputStream(file);
        _ = input.ReadLength();
        List<TimeMark> marks = [];
        while (input.ReadTag() == MarkTag && input.ReadLength() == MarkBytes)
            marks.Add(new TimeMark(input.ReadFixed64(), ReadTime(), ReadTime()));
        return marks;

        DateTimeOffset ReadTime() => new(input.ReadSFixed64(), TimeSpan.Zero);
    }

    private static Entry ReadEntry(ReadOnlyMemory<byte> message)
    {
        const uint TypeTag = 1 << 3, TermTag = 2 << 3, IndexTag = 3 << 3;
        const uint DataTag = (4 << 3) | (uint)WireFormat.WireType.LengthDelimited;
        ulong type = 0, term = 0, index = 0;
        ReadOnlyMemory<byte> data = default;
        for (var reader = new FieldReader(message.Span); !reader.AtEnd;)
        {
            ReadOnlySpan<byte> bytes = default;
            bool isRead = reader.TryReadTag(out uint tag) && tag switch
            {
                TypeTag => reader.TryReadVarint(out type),
                TermTag => reader.TryReadVarint(out term),
                IndexTag => reader.TryReadVarint(out index),
                DataTag => reader.TryReadBytes(out bytes),
                _ => reader.TrySkip(tag),
            };
            if (!isRead)
                throw Malformed();
            if (tag == DataTag)
                data = message.Slice(reader.Position - bytes.Length, bytes.Length);
        }
        return new Entry((EntryType)type, term, index, data);
    }

    private static InvalidDataException Malformed() => new("the file is corrupt: an entry is malformed");

    private static int LengthOf(Entry entry, int marks) => MessageOf(entry).CalculateSize() + (marks * MarkFieldBytes);

    private static Protocol.Raftpb.Entry MessageOf(Entry entry) => new()
    {
        Type = (Protocol.Raftpb.EntryType)entry.Type,
        Term = entry.Term,
        Index = entry.Index,
        Data = UnsafeByteOperations.UnsafeWrap(entry.Data),
    };
}
