using System.Buffers.Binary;
using System.Text;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage;

/// <summary>
/// Binds a data directory to a separate WAL directory. It is stored as <c>member/log-directory</c> in the first and as
/// <c>owner</c> in the second. The file holds a human-readable line, the tokens, the path and a CRC-32C.
/// </summary>
/// <param name="Token">A random value that both files share. It changes at each startup.</param>
/// <param name="Before">The previous token, which identifies the WAL after a crash between the two writes.</param>
/// <param name="Path">The full path of the WAL directory.</param>
internal sealed record WalLocationRecord(Guid Token, Guid Before, string Path)
{
    private const int TokenBytes = 16;
    private const int BytesMax = 8192;
    private static ReadOnlySpan<byte> Text => "EtcdNet log directory (--wal-dir). Do not edit or delete.\n"u8;

    internal static WalLocationRecord New(string path, Guid before = default) => new(Guid.NewGuid(), before, path);

    internal void Write(IDisk disk, string file)
    {
        byte[] path = Encoding.UTF8.GetBytes(Path);
        byte[] bytes = [.. Text, .. Token.ToByteArray(), .. Before.ToByteArray(), .. path, 0, 0, 0, 0];
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(^4..), Crc32C.Compute(bytes.AsSpan(..^4)));
        disk.Replace(file, bytes);
    }

    /// <summary>Reads a record. Returns null if the file does not exist.</summary>
    /// <exception cref="DataDirectoryException">The file is corrupt.</exception>
    internal static WalLocationRecord? Read(IDisk disk, string file)
    {
        if (!disk.FileExists(file))
            return null;
        byte[] bytes;
        try
        {
            bytes = disk.ReadAll(file, BytesMax);
        }
        catch (InvalidDataException error)
        {
            throw new DataDirectoryException(
                $"{file} is not an EtcdNet file: {error.Message}. {RecoveryHints.Text}", error);
        }

        int fields = Text.Length;
        if (bytes.Length < fields + (2 * TokenBytes) + 4 || !bytes.AsSpan(0, fields).SequenceEqual(Text)
            || BinaryPrimitives.ReadUInt32LittleEndian(bytes.AsSpan(^4..)) != Crc32C.Compute(bytes.AsSpan(..^4)))
            throw new DataDirectoryException(
                $"{file} ({bytes.Length} bytes) is damaged or does not belong to EtcdNet: its checksum does not match. "
                + $"{RecoveryHints.Text}");
        return new WalLocationRecord(
            new Guid(bytes.AsSpan(fields, TokenBytes)), new Guid(bytes.AsSpan(fields + TokenBytes, TokenBytes)),
            Encoding.UTF8.GetString(bytes.AsSpan((fields + (2 * TokenBytes))..^4)));
    }
}
