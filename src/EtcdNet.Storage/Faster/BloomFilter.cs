namespace EtcdNet.Storage.Faster;

/// <summary>A set of numbers in two bytes each. It never forgets one; when it is full it takes one new number in two hundred for a known one.</summary>
/// <param name="capacity">How many there will be.</param>
internal sealed class BloomFilter(long capacity)
{
    private const int NumbersPerWord = 4;
    private const int BitsPerNumber = 5;

    private readonly ulong[] _words = new ulong[(capacity / NumbersPerWord) + 1];

    /// <summary>Adds a number. False when it may have been there.</summary>
    internal bool Add(ulong number)
    {
        ulong hash = (number ^ number >> 32) * 0x9E3779B97F4A7C15;
        hash ^= hash >> 32;
        // All bits of a number are in one word: one access to memory.
        ref ulong word = ref _words[Math.BigMul(hash, (ulong)_words.Length, out _)];
        ulong before = word;
        for (int i = 0; i < BitsPerNumber; i++, hash >>= 6)
            word |= 1UL << (int)(hash & 63);
        return word != before;
    }
}
