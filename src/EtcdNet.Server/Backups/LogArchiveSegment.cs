using System.Runtime.InteropServices;
using System.Security.Cryptography;
using EtcdNet.Raft;
using Google.Protobuf;

namespace EtcdNet.Server.Backups;

/// <summary>
/// The format of an archived log file: length-prefixed raftpb.Entry messages, followed by the SHA-256 of those bytes.
/// </summary>
public static class LogArchiveSegment
{
    /// <summary>Encodes entries as a file.</summary>
    public static byte[] Write(IReadOnlyList<Entry> entries)
    {
        byte[] file = new byte[SizeOf(entries)];
        using var output = new CodedOutputStream(file);
        foreach (Entry entry in entries)
            output.WriteMessage(MessageOf(entry));
        SHA256.HashData(file.AsSpan(..^SHA256.HashSizeInBytes), file.AsSpan(^SHA256.HashSizeInBytes));
        return file;
    }

    /// <summary>Returns the size of the file with these entries.</summary>
    public static int SizeOf(IReadOnlyList<Entry> entries) =>
        entries.Sum(static entry => CodedOutputStream.ComputeMessageSize(MessageOf(entry))) + SHA256.HashSizeInBytes;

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

    private static Protocol.Raftpb.Entry MessageOf(Entry entry) => new()
    {
        Type = (Protocol.Raftpb.EntryType)entry.Type,
        Term = entry.Term,
        Index = entry.Index,
        Data = UnsafeByteOperations.UnsafeWrap(entry.Data),
    };
}
