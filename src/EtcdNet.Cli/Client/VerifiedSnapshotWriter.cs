using System.Security.Cryptography;
using EtcdNet.Operations.Backups;
using Google.Protobuf;

namespace EtcdNet.Cli.Client;

/// <summary>
/// Writes a snapshot to an output that cannot be read back, such as a pipe. It withholds the end of the database until
/// the checksum is verified, so the output of a failed transfer is truncated and cannot be restored.
/// </summary>
/// <param name="write">Writes to the output.</param>
/// <param name="compress">Whether to compress the output with gzip.</param>
internal sealed class VerifiedSnapshotWriter(Action<ReadOnlyMemory<byte>> write, bool compress) : IDisposable
{
    private const int WithheldBytesMin = 4096 + SHA256.HashSizeInBytes;

    private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
    private readonly GzipEncoder? _gzip = compress ? new GzipEncoder(isScheduledBackup: false) : null;
    private readonly Queue<ByteString> _withheld = new();
    private int _withheldBytes;

    /// <summary>Appends the next chunk of the snapshot.</summary>
    public void Append(ByteString chunk)
    {
        _withheld.Enqueue(chunk);
        _withheldBytes += chunk.Length;
        while (_withheldBytes - _withheld.Peek().Length >= WithheldBytesMin)
        {
            ByteString released = _withheld.Dequeue();
            _withheldBytes -= released.Length;
            _hash.AppendData(released.Span);
            Write(released.Memory);
        }
    }

    /// <summary>Verifies the checksum and writes the rest.</summary>
    /// <exception cref="InvalidDataException">The checksum does not match.</exception>
    public void Complete()
    {
        using var buffer = new MemoryStream();
        foreach (ByteString chunk in _withheld)
            chunk.WriteTo(buffer);
        byte[] rest = buffer.ToArray();
        int content = Math.Max(0, rest.Length - SHA256.HashSizeInBytes);
        _hash.AppendData(rest, 0, content);
        if (content == 0 || !_hash.GetHashAndReset().AsSpan().SequenceEqual(rest.AsSpan(content)))
            throw new InvalidDataException("the snapshot is incomplete or damaged: its SHA-256 does not match");
        Write(rest);
        if (_gzip is not null)
            write(_gzip.Finish());
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _hash.Dispose();
        _gzip?.Dispose();
    }

    private void Write(ReadOnlyMemory<byte> bytes)
    {
        ReadOnlyMemory<byte> output = _gzip is null ? bytes : _gzip.Compress(bytes.Span);
        if (!output.IsEmpty)
            write(output);
    }
}
