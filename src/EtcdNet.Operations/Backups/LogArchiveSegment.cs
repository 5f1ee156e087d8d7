using System.Runtime.InteropServices;
using System.Security.Cryptography;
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

    /// <summary>Decodes the entries of a file.</summary>
    /// <exception cref="InvalidDataException">The checksum does not match.</exception>
    public static IReadOnlyList<Entry> Read(ReadOnlyMemory<byte> file)
    {
        int length = file.Length - SHA256.HashSizeInBytes;
        if (length < 0 || !SHA256.HashData(file.Span[..length]).AsSpan().SequenceEqual(file.Span[length..]))
            throw new InvalidDataException("the file is corrupt: its checksum does not match");
        var entries = new List<Entry>();
        ArraySegment<byte> array = MemoryMarshal.TryGetArray(file, out var shared) ? shared : file.ToArray();
        using var bytes = new MemoryStream(array.Array!, array.Offset, length, writable: false);
        while (bytes.Position < bytes.Length)
        {
            Protocol.Raftpb.Entry entry = Protocol.Raftpb.Entry.Parser.ParseDelimitedFrom(bytes);
            entries.Add(new Entry((EntryType)entry.Type, entry.Term, entry.Index, entry.Data.Memory));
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

    private static int LengthOf(Entry entry, int marks) => MessageOf(entry).CalculateSize() + (marks * MarkFieldBytes);

    private static Protocol.Raftpb.Entry MessageOf(Entry entry) => new()
    {
        Type = (Protocol.Raftpb.EntryType)entry.Type,
        Term = entry.Term,
        Index = entry.Index,
        Data = UnsafeByteOperations.UnsafeWrap(entry.Data),
    };
}
