using System.Buffers.Binary;
using System.Numerics;

namespace EtcdNet.StateMachine.Cluster;

/// <summary>
/// Computes SHA-1 (RFC 3174) to derive member and cluster IDs; it has no security purpose. .NET's implementation would
/// load OpenSSL, which costs 4 MB of memory in a server that does not otherwise need it.
/// </summary>
internal static class IdHash
{
    private const int BlockBytes = 64;

    /// <summary>Returns the first 8 bytes of the digest.</summary>
    public static ulong First8(ReadOnlySpan<byte> bytes)
    {
        Span<uint> state = [0x67452301, 0xEFCDAB89, 0x98BADCFE, 0x10325476, 0xC3D2E1F0];
        int whole = bytes.Length & -BlockBytes;
        for (int at = 0; at < whole; at += BlockBytes)
            Add(state, bytes.Slice(at, BlockBytes));
        // Pad the remaining bytes with a 1 bit, zeros and the message length in bits.
        Span<byte> end = stackalloc byte[2 * BlockBytes];
        end.Clear();
        ReadOnlySpan<byte> rest = bytes[whole..];
        rest.CopyTo(end);
        end[rest.Length] = 0x80;
        int length = rest.Length + 1 + sizeof(ulong) <= BlockBytes ? BlockBytes : 2 * BlockBytes;
        BinaryPrimitives.WriteUInt64BigEndian(end[(length - sizeof(ulong))..], (ulong)bytes.Length * 8);
        for (int at = 0; at < length; at += BlockBytes)
            Add(state, end.Slice(at, BlockBytes));
        return ((ulong)state[0] << 32) | state[1];
    }

    private static void Add(Span<uint> state, ReadOnlySpan<byte> block)
    {
        Span<uint> words = stackalloc uint[80];
        for (int i = 0; i < 16; i++)
            words[i] = BinaryPrimitives.ReadUInt32BigEndian(block[(4 * i)..]);
        for (int i = 16; i < words.Length; i++)
            words[i] = BitOperations.RotateLeft(words[i - 3] ^ words[i - 8] ^ words[i - 14] ^ words[i - 16], 1);
        (uint a, uint b, uint c, uint d, uint e) = (state[0], state[1], state[2], state[3], state[4]);
        for (int i = 0; i < words.Length; i++)
        {
            uint mixed = (i / 20) switch
            {
                0 => ((b & c) | (~b & d)) + 0x5A827999,
                1 => (b ^ c ^ d) + 0x6ED9EBA1,
                2 => ((b & c) | (b & d) | (c & d)) + 0x8F1BBCDC,
                _ => (b ^ c ^ d) + 0xCA62C1D6,
            };
            (a, b, c, d, e) = (BitOperations.RotateLeft(a, 5) + mixed + e + words[i], a, BitOperations.RotateLeft(b, 30), c, d);
        }
        state[0] += a;
        state[1] += b;
        state[2] += c;
        state[3] += d;
        state[4] += e;
    }
}
