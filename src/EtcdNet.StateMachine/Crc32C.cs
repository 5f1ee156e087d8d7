using System.Buffers.Binary;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using System.Runtime.Intrinsics.X86;

namespace EtcdNet.StateMachine;

/// <summary>
/// Computes CRC-32C (Castagnoli) with the CPU's CRC instruction, 8 bytes at a time. The instruction has a latency of
/// three cycles but can issue every cycle, so the CRCs of three consecutive blocks (lanes) are computed in parallel and
/// then combined by carry-less multiplication.
/// </summary>
public static class Crc32C
{
    // The maximum length of a lane (one of three blocks checksummed in parallel), in 8-byte words. Three lanes of this
    // size plus two words equal one 4 KiB storage sector.
    private const int LaneWordsMax = 170;

    // For shorter lanes, the multiplications that combine their CRCs cost more than the parallelism saves.
    private const int LaneWordsMin = 4;

    // Reflected bit order: the lowest bit is the highest power.
    private const uint Polynomial = 0x82F63B78;
    private const uint One = 1u << 31; // x^0

    // Element n is the factor that advances a CRC register over n zero words, for n up to two lanes: x^(64n - 33)
    // modulo the polynomial. The missing 33 powers are restored when the product with a register is reduced: the CRC
    // instruction multiplies by x^32, and the reflected bit order adds one more.
    private static readonly uint[] _pastWords = FactorsOfWords();

    private static readonly uint[] _zeros = FactorsOfZeros();

    /// <summary>Returns the checksum of the bytes.</summary>
    public static uint Compute(ReadOnlySpan<byte> bytes) => ~Update(~0u, bytes);

    /// <summary>
    /// Updates a raw CRC register, without initial or final inversion. Use it for seeded or multi-part checksums.
    /// </summary>
    // Skip tiered compilation, or a new process would checksum hundreds of megabytes with unoptimized code.
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static uint Update(uint register, ReadOnlySpan<byte> bytes)
    {
        ReadOnlySpan<ulong> words = MemoryMarshal.Cast<byte, ulong>(bytes);
        int at = 0;
        if (Sse42.X64.IsSupported && Pclmulqdq.IsSupported)
        {
            for (int lane; (lane = Math.Min((words.Length - at) / 3, LaneWordsMax)) >= LaneWordsMin; at += 3 * lane)
                register = UpdateLanes(register, ref Unsafe.Add(ref MemoryMarshal.GetReference(words), at), lane, _pastWords[lane], _pastWords[2 * lane]);
            // Use the intrinsic directly, to avoid a CPU feature check for every word.
            for (; at < words.Length; at++)
                register = (uint)Sse42.X64.Crc32(register, words[at]);
        }

        for (; at < words.Length; at++)
            register = BitOperations.Crc32C(register, BitConverter.IsLittleEndian ? words[at] : BinaryPrimitives.ReverseEndianness(words[at]));
        foreach (byte b in bytes[(words.Length * sizeof(ulong))..])
            register = BitOperations.Crc32C(register, b);
        return register;
    }

    /// <summary>
    /// Returns the factor that advances a register over the given number of zero bytes; see <see cref="Multiply"/>.
    /// </summary>
    public static uint FactorOfZeros(long count)
    {
        uint factor = One;
        for (int bit = 0; count != 0; bit++, count >>= 1)
        {
            if ((count & 1) != 0)
                factor = Multiply(factor, _zeros[bit]);
        }
        return factor;
    }

    /// <summary>Multiplies two polynomials modulo the CRC polynomial, in reflected bit order.</summary>
    public static uint Multiply(uint a, uint b)
    {
        uint product = 0;
        for (; a != 0; a <<= 1)
        {
            if ((a & One) != 0)
                product ^= b;
            b = TimesX(b);
        }
        return product;
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private static uint UpdateLanes(uint register, ref ulong first, int laneWords, uint pastOne, uint pastTwo)
    {
        ref ulong second = ref Unsafe.Add(ref first, laneWords);
        ref ulong third = ref Unsafe.Add(ref second, laneWords);
        ulong a = register, b = 0, c = 0;
        for (int i = 0; i < laneWords; i++)
        {
            a = Sse42.X64.Crc32(a, Unsafe.Add(ref first, i));
            b = Sse42.X64.Crc32(b, Unsafe.Add(ref second, i));
            c = Sse42.X64.Crc32(c, Unsafe.Add(ref third, i));
        }

        return (uint)c ^ Shift((uint)a, pastTwo) ^ Shift((uint)b, pastOne);
    }

    /// <summary>Advances a register over the number of zero bytes that the factor represents.</summary>
    private static uint Shift(uint register, uint factor)
    {
        Vector128<ulong> product = Pclmulqdq.CarrylessMultiply(Vector128.CreateScalar((ulong)register), Vector128.CreateScalar((ulong)factor), 0);
        return (uint)Sse42.X64.Crc32(0, product.ToScalar());
    }

    private static uint PowerOfX(int exponent)
    {
        uint power = One;
        for (int i = 0; i < exponent; i++)
            power = TimesX(power);
        return power;
    }

    private static uint TimesX(uint polynomial) => (polynomial >> 1) ^ ((polynomial & 1) != 0 ? Polynomial : 0);

    private static uint[] FactorsOfWords()
    {
        uint[] factors = new uint[(2 * LaneWordsMax) + 1];
        uint word = PowerOfX(64);
        factors[1] = PowerOfX(64 - 33);
        for (int words = 2; words < factors.Length; words++)
            factors[words] = Multiply(factors[words - 1], word);
        return factors;
    }

    // Element i is the factor that advances a CRC register over 2^i zero bytes: x^(8 * 2^i) modulo the polynomial.
    private static uint[] FactorsOfZeros()
    {
        uint[] factors = new uint[63];
        factors[0] = PowerOfX(8);
        for (int i = 1; i < factors.Length; i++)
            factors[i] = Multiply(factors[i - 1], factors[i - 1]);
        return factors;
    }
}
