using System.Buffers.Binary;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using System.Runtime.Intrinsics.X86;

namespace EtcdNet.StateMachine;

/// <summary>
/// CRC-32C (Castagnoli) with the processor's instruction, 8 bytes a step. The instruction takes three cycles but one can begin in each,
/// so three pieces are summed up side by side, and put together by a carry-less multiplication.
/// </summary>
public static class Crc32C
{
    // Three of these and two words are a sector of the store.
    private const int LaneWordsMax = 170;

    // Shorter ones are not worth the multiplications.
    private const int LaneWordsMin = 4;

    // The highest power is in the lowest bit.
    private const uint Polynomial = 0x82F63B78;
    private const uint One = 1u << 31; // x^0

    // x^(bits - 33) modulo the polynomial: the product of such a factor and a register has 33 bits too few, and those are what summing
    // its 64 bits up (which multiplies by x^32 and reduces), with both numbers' bits in reverse order (which loses one more), makes good.
    // For each number of words up to two lanes.
    private static readonly uint[] _pastWords = FactorsOfWords();

    private static readonly uint[] _zeros = FactorsOfZeros();

    /// <summary>Checksum of some bytes.</summary>
    public static uint Compute(ReadOnlySpan<byte> bytes) => ~Update(~0u, bytes);

    /// <summary>
    /// Goes on from a raw register value (no inversion at either end), for checksums over several pieces or with a seed.
    /// </summary>
    // Optimized at once: a fresh process would sum its first hundreds of megabytes up with unoptimized code.
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static uint Update(uint register, ReadOnlySpan<byte> bytes)
    {
        ReadOnlySpan<ulong> words = MemoryMarshal.Cast<byte, ulong>(bytes);
        int at = 0;
        if (Sse42.X64.IsSupported && Pclmulqdq.IsSupported)
        {
            for (int lane; (lane = Math.Min((words.Length - at) / 3, LaneWordsMax)) >= LaneWordsMin; at += 3 * lane)
                register = UpdateLanes(register, ref Unsafe.Add(ref MemoryMarshal.GetReference(words), at), lane, _pastWords[lane], _pastWords[2 * lane]);
            // Here the processor has been asked once, and not for each word.
            for (; at < words.Length; at++)
                register = (uint)Sse42.X64.Crc32(register, words[at]);
        }

        for (; at < words.Length; at++)
            register = BitOperations.Crc32C(register, BitConverter.IsLittleEndian ? words[at] : BinaryPrimitives.ReverseEndianness(words[at]));
        foreach (byte b in bytes[(words.Length * sizeof(ulong))..])
            register = BitOperations.Crc32C(register, b);
        return register;
    }

    /// <summary>What a register is to be multiplied by (<see cref="Multiply"/>) to get past so many zero bytes.</summary>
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

    /// <summary>Product of two polynomials modulo that of the checksum; the highest power in the lowest bit.</summary>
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

    /// <summary>The register after as many zeros as the factor stands for.</summary>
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

    // x^(8 * 2^i)
    private static uint[] FactorsOfZeros()
    {
        uint[] factors = new uint[63];
        factors[0] = PowerOfX(8);
        for (int i = 1; i < factors.Length; i++)
            factors[i] = Multiply(factors[i - 1], factors[i - 1]);
        return factors;
    }
}
