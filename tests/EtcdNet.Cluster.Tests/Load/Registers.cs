using System.Globalization;

namespace EtcdNet.Cluster.Tests.Load;

/// <summary>
/// The keys that the clients of one phase share. Each key is replaced after a fixed number of operations to keep
/// verification fast, and each value is written only once. Thread-safe.
/// </summary>
internal sealed class Registers(int phase)
{
    /// <summary>The prefix of all register keys, which the watchers watch.</summary>
    public const string Prefix = "r/";

    private const int Slots = 8;
    private const int OperationsPerKey = 120;
    private static long _value;
    private readonly int[] _used = new int[Slots];
    private readonly long[] _lastSeen = new long[Slots];

    /// <summary>Returns a new unique value.</summary>
    public static long NextValue() => Interlocked.Increment(ref _value);

    /// <summary>Picks a key and returns it with its slot for <see cref="Saw"/>.</summary>
    public (string Key, int Slot) Choose(Random random)
    {
        int slot = random.Next(Slots);
        int generation = Interlocked.Increment(ref _used[slot]) / OperationsPerKey;
        return (string.Create(CultureInfo.InvariantCulture, $"{Prefix}{phase}/{slot}/{generation}"), slot);
    }

    /// <summary>Returns a recently seen value for use as the expected value of a swap.</summary>
    public long Guess(int slot) => Volatile.Read(ref _lastSeen[slot]);

    /// <summary>Records a value that a client read or wrote.</summary>
    public void Saw(int slot, long value) => Volatile.Write(ref _lastSeen[slot], value);
}
