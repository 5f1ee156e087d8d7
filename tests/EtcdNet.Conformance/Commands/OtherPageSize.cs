using System.Buffers.Binary;
using System.Security.Cryptography;

namespace EtcdNet.Conformance.Commands;

/// <summary>
/// Converts an EtcdNet snapshot, which has no free pages, to 8 KiB pages, as written on machines with larger memory
/// pages.
/// </summary>
internal static class OtherPageSize
{
    private const int Before = 4096;
    private const int After = 2 * Before;
    private const int HeaderBytes = 16;
    private const int ChecksummedBytes = 56;

    public static void Rewrite(string from, string to)
    {
        byte[] source = File.ReadAllBytes(from);
        int pages = source.Length / Before;
        byte[] result = new byte[pages * After];
        for (int page = 0; page < pages;)
        {
            int count = 1 + BinaryPrimitives.ReadInt32LittleEndian(source.AsSpan((page * Before) + 12));
            source.AsSpan(page * Before, count * Before).CopyTo(result.AsSpan(page * After));
            page += count;
        }
        for (int page = 0; page < 2; page++)
        {
            Span<byte> meta = result.AsSpan((page * After) + HeaderBytes);
            BinaryPrimitives.WriteInt32LittleEndian(meta[8..], After);
            BinaryPrimitives.WriteUInt64LittleEndian(meta[ChecksummedBytes..], Fnv1A(meta[..ChecksummedBytes]));
        }
        File.WriteAllBytes(to, [.. result, .. SHA256.HashData(result)]);
    }

    private static ulong Fnv1A(ReadOnlySpan<byte> bytes)
    {
        ulong hash = 14_695_981_039_346_656_037;
        foreach (byte value in bytes)
            hash = unchecked((hash ^ value) * 1_099_511_628_211);
        return hash;
    }
}
