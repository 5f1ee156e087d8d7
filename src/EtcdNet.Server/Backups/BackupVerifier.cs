using System.Security.Cryptography;

namespace EtcdNet.Server.Backups;

/// <summary>Verifies stored backups and log files. Both kinds end with the SHA-256 of the preceding bytes.</summary>
internal static class BackupVerifier
{
    private const int ChecksumBytes = SHA256.HashSizeInBytes;

    /// <summary>Reads a file and compares its content with its trailing checksum.</summary>
    /// <param name="target">The destination.</param>
    /// <param name="name">The file.</param>
    /// <param name="written">The checksum that was written, or empty if another process wrote the file.</param>
    /// <param name="cancellation">Cancels the read.</param>
    /// <returns>The size of the file.</returns>
    /// <exception cref="IOException">The file is unreadable or damaged, or is not the one that was written.</exception>
    public static async Task<long> VerifyAsync(
        IBackupTarget target, string name, ReadOnlyMemory<byte> written, CancellationToken cancellation)
    {
        using IncrementalHash hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        byte[] tail = [];
        long bytes = 0;
        await foreach (ReadOnlyMemory<byte> chunk in target.ReadAsync(name, cancellation).ConfigureAwait(false))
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
