using System.IO.Compression;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using EtcdNet.Runtime;

namespace EtcdNet.Operations.Backups;

/// <summary>Verifies stored backups and log files. Both kinds end with the SHA-256 of the preceding bytes.</summary>
internal static class BackupVerifier
{
    private const int ChecksumBytes = SHA256.HashSizeInBytes;
    private const int SliceBytes = 64 << 10;

    /// <summary>Reads a file, decompresses it if necessary, and compares it with its trailing checksum.</summary>
    /// <param name="target">The destination.</param>
    /// <param name="backup">The file.</param>
    /// <param name="written">The checksum that was written, or empty if another process wrote the file.</param>
    /// <param name="lanes">Runs the decompression.</param>
    /// <param name="cancellation">Cancels the read.</param>
    /// <returns>The size of the file, and its size after decompression.</returns>
    /// <exception cref="IOException">The file is unreadable or damaged, or is not the one that was written.</exception>
    public static async Task<(long Stored, long Content)> VerifyAsync(
        IBackupTarget target, BackupName backup, ReadOnlyMemory<byte> written, WorkLanes lanes,
        CancellationToken cancellation)
    {
        string name = backup.ToString();
        if (!backup.IsCompressed)
        {
            long bytes = await CheckAsync(target.ReadAsync(name, cancellation), name, written).ConfigureAwait(false);
            return (bytes, bytes);
        }
        var file = new ChunkStream(target, name, cancellation);
        await using (file.ConfigureAwait(false))
        {
            try
            {
                long content =
                    await CheckAsync(GunzipAsync(file, lanes, cancellation), name, written).ConfigureAwait(false);
                // GZipStream accepts a file without its trailer, which ends with the size. Other tools do not.
                return file.LastWord == unchecked((uint)content)
                    ? (file.Bytes, content)
                    : throw new IOException($"{name} was read back damaged: its gzip trailer is incomplete");
            }
            catch (InvalidDataException error)
            {
                throw new IOException($"{name} was read back damaged: it cannot be decompressed", error);
            }
        }
    }

    private static async IAsyncEnumerable<ReadOnlyMemory<byte>> GunzipAsync(
        ChunkStream file, WorkLanes lanes, [EnumeratorCancellation] CancellationToken cancellation)
    {
        using var gzip = new GZipStream(file, CompressionMode.Decompress, leaveOpen: true);
        byte[] slice = new byte[SliceBytes];
        while (await gzip.ReadAsync(slice, cancellation).ConfigureAwait(false) is > 0 and int read)
        {
            yield return slice.AsMemory(0, read);
            await lanes.Medium.YieldAsync(cancellation);
        }
    }

    /// <summary>Compares uncompressed content with its trailing checksum, and returns its size.</summary>
    /// <exception cref="IOException">The content is damaged, or is not the one that was written.</exception>
    public static async Task<long> CheckAsync(
        IAsyncEnumerable<ReadOnlyMemory<byte>> content, string name, ReadOnlyMemory<byte> written)
    {
        using IncrementalHash hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        byte[] tail = [];
        long bytes = 0;
        await foreach (ReadOnlyMemory<byte> chunk in content.ConfigureAwait(false))
        {
            tail = HashAllButTail(hash, tail, chunk.Span);
            bytes += chunk.Length;
        }
        if (bytes <= ChecksumBytes || !hash.GetHashAndReset().AsSpan().SequenceEqual(tail))
            throw new IOException($"{name} was read back damaged ({bytes} bytes): its checksum does not match");
        if (!written.IsEmpty && !written.Span.SequenceEqual(tail))
            throw new IOException($"{name} was read back with the content of another file");
        return bytes;
    }

    /// <summary>
    /// Hashes <c>tail</c> followed by <c>chunk</c>, except for the last 32 bytes, which may be the file's checksum.
    /// Returns those bytes as the next tail.
    /// </summary>
    private static byte[] HashAllButTail(IncrementalHash hash, ReadOnlySpan<byte> tail, ReadOnlySpan<byte> chunk)
    {
        int content = Math.Max(0, tail.Length + chunk.Length - ChecksumBytes);
        int fromTail = Math.Min(content, tail.Length);
        hash.AppendData(tail[..fromTail]);
        hash.AppendData(chunk[..(content - fromTail)]);
        return [.. tail[fromTail..], .. chunk[(content - fromTail)..]];
    }
}
