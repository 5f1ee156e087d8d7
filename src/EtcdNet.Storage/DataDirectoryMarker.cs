using System.Buffers.Binary;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Storage;

/// <summary>
/// Reads and writes the file that identifies an EtcdNet data directory. It holds a human-readable line, the format
/// version, the state and a CRC-32C.
/// </summary>
/// <remarks>
/// Version 2 means that the newest checkpoint holds v2 data. Releases that would drop that data reject this version.
/// </remarks>
internal static class DataDirectoryMarker
{
    private const uint Version = 1;
    private const uint VersionWithV2Data = 2;
    private const int BytesMax = 4096;
    private static ReadOnlySpan<byte> Text => "EtcdNet data directory. Do not edit or delete.\n"u8;

    internal enum State
    {
        Missing = 0,
        BeingMade = 1,
        Ready = 2,
    }

    internal static void Write(IDisk disk, string path, State state, bool hasV2Data = false)
    {
        byte[] bytes = new byte[Text.Length + 12];
        Text.CopyTo(bytes);
        Span<byte> fields = bytes.AsSpan(Text.Length);
        BinaryPrimitives.WriteUInt32LittleEndian(fields, hasV2Data ? VersionWithV2Data : Version);
        BinaryPrimitives.WriteUInt32LittleEndian(fields[4..], (uint)state);
        BinaryPrimitives.WriteUInt32LittleEndian(fields[8..], Crc32C.Compute(bytes.AsSpan(0, bytes.Length - 4)));
        disk.Replace(path, bytes);
    }

    internal static State Read(IDisk disk, string path) => Read(disk, path, out _);

    internal static State Read(IDisk disk, string path, out bool hasV2Data)
    {
        hasV2Data = false;
        if (!disk.FileExists(path))
            return State.Missing;
        byte[] bytes;
        try
        {
            bytes = disk.ReadAll(path, BytesMax);
        }
        catch (InvalidDataException e)
        {
            throw new DataDirectoryException(
                $"{path} is not an EtcdNet marker file: {e.Message}. {RecoveryHints.Text}", e);
        }

        ReadOnlySpan<byte> fields = bytes.Length == Text.Length + 12 ? bytes.AsSpan(Text.Length) : default;
        if (fields.IsEmpty || BinaryPrimitives.ReadUInt32LittleEndian(fields[8..]) != Crc32C.Compute(bytes.AsSpan(0, bytes.Length - 4)))
            throw new DataDirectoryException(
                $"{path} ({bytes.Length} bytes) is damaged or does not belong to EtcdNet: its checksum does not match. "
                + $"{RecoveryHints.Text}");
        uint version = BinaryPrimitives.ReadUInt32LittleEndian(fields);
        if (version is not (Version or VersionWithV2Data))
        {
            throw new DataDirectoryException(
                $"{path} says format version {version}; this program knows versions {Version} and "
                + $"{VersionWithV2Data} only. {RecoveryHints.OtherVersion}");
        }
        hasV2Data = version == VersionWithV2Data;
        var state = (State)BinaryPrimitives.ReadUInt32LittleEndian(fields[4..]);
        return state is State.BeingMade or State.Ready ? state : throw new DataDirectoryException($"{path} says {state}, which no release writes. {RecoveryHints.Text}");
    }
}
