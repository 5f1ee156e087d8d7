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
        var bytes = new MemoryStream();
        foreach (Entry entry in entries)
        {
            new Protocol.Raftpb.Entry
            {
                Type = (Protocol.Raftpb.EntryType)entry.Type,
                Term = entry.Term,
                Index = entry.Index,
                Data = UnsafeByteOperations.UnsafeWrap(entry.Data),
            }.WriteDelimitedTo(bytes);
        }
        bytes.Write(SHA256.HashData(bytes.GetBuffer().AsSpan(0, (int)bytes.Length)));
        return bytes.ToArray();
    }

    /// <summary>Decodes the entries of a file.</summary>
    /// <exception cref="InvalidDataException">The checksum does not match.</exception>
    public static IReadOnlyList<Entry> Read(ReadOnlyMemory<byte> file)
    {
        int length = file.Length - SHA256.HashSizeInBytes;
        if (length < 0 || !SHA256.HashData(file.Span[..length]).AsSpan().SequenceEqual(file.Span[length..]))
            throw new InvalidDataException("the file is corrupt: its checksum does not match");
        var entries = new List<Entry>();
        using var bytes = new MemoryStream(file[..length].ToArray(), writable: false);
        while (bytes.Position < bytes.Length)
        {
            Protocol.Raftpb.Entry entry = Protocol.Raftpb.Entry.Parser.ParseDelimitedFrom(bytes);
            entries.Add(new Entry((EntryType)entry.Type, entry.Term, entry.Index, entry.Data.Memory));
        }
        return entries;
    }
}
