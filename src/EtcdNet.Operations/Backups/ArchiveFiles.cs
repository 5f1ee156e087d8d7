using System.Security.Cryptography;
using EtcdNet.Memory;
using EtcdNet.Raft;

namespace EtcdNet.Operations.Backups;

/// <summary>A log file. Its marks are those since the previous file, and can refer to entries in other files.</summary>
internal sealed record ArchiveFile(ArchiveFileName Name, IReadOnlyList<Entry> Entries, IReadOnlyList<TimeMark> Marks);

/// <summary>Writes and reads log files at a destination.</summary>
internal static class ArchiveFiles
{
    /// <summary>Writes a file, replacing one with the same name, and verifies it by reading it back.</summary>
    /// <exception cref="IOException">The file was not stored intact.</exception>
    public static async Task WriteAsync(IBackupTarget target, ArchiveFile content, CancellationToken cancellation)
    {
        ArchiveFileName name = content.Name;
        byte[] bytes = LogArchiveSegment.Write(content.Entries, content.Marks);
        IBackupFile file = await target.CreateAsync(name.ToString(), bytes.Length, cancellation).ConfigureAwait(false);
        await using (file.ConfigureAwait(false))
        {
            await file.WriteAsync(bytes, cancellation).ConfigureAwait(false);
            await file.CompleteAsync(cancellation).ConfigureAwait(false);
        }
        ReadOnlyMemory<byte> checksum = bytes.AsMemory(^SHA256.HashSizeInBytes);
        await BackupVerifier.CheckAsync(target.ReadAsync($"{name}", cancellation), $"{name}", checksum)
            .ConfigureAwait(false);
    }

    /// <summary>Reads a file. Returns null if it is damaged or does not have the entries that its name says.</summary>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static async Task<ArchiveFile?> ReadAsync(
        IBackupTarget target, ArchiveFileName name, CancellationToken cancellation)
    {
        byte[] bytes = await ReadBytesAsync(target, name.ToString(), cancellation).ConfigureAwait(false);
        try
        {
            IReadOnlyList<Entry> entries = LogArchiveSegment.Read(bytes);
            return entries.Count > 0 && (entries[0].Index, entries[^1].Index) == (name.First, name.Last)
                ? new ArchiveFile(name, entries, LogArchiveSegment.ReadMarks(bytes))
                : null;
        }
        catch (InvalidDataException)
        {
            return null;
        }
    }

    // The entries keep the array alive, so it has the exact size.
    private static async Task<byte[]> ReadBytesAsync(IBackupTarget target, string name, CancellationToken cancellation)
    {
        List<ArraySegment<byte>> chunks = [];
        try
        {
            await foreach (ReadOnlyMemory<byte> chunk in target.ReadAsync(name, cancellation).ConfigureAwait(false))
            {
                chunks.Add(new(BoundedArrayPool.Instance.Rent(chunk.Length), 0, chunk.Length));
                chunk.CopyTo(chunks[^1]);
            }
            long length = chunks.Sum(static chunk => (long)chunk.Count);
            byte[] bytes = length <= Array.MaxLength
                ? LargeObjects.NewBytes((int)length)
                : throw new IOException($"{name} is too large for a log file");
            int at = 0;
            foreach (ArraySegment<byte> chunk in chunks)
            {
                chunk.CopyTo(bytes, at);
                at += chunk.Count;
            }
            return bytes;
        }
        finally
        {
            foreach (ArraySegment<byte> chunk in chunks)
                BoundedArrayPool.Instance.Return(chunk.Array!);
        }
    }
}
