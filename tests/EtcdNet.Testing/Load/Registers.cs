using System.Globalization;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Testing.Load;

/// <summary>
/// The keys that the clients of one phase share. Each key is replaced after a fixed number of operations to keep
/// verification fast, and each value is written only once. Thread-safe.
/// </summary>
public sealed class Registers(int phase)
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

    /// <summary>
    /// Returns a transaction that ends a phase by creating a new register. Later revisions belong to the next phase.
    /// It is safe to repeat.
    /// </summary>
    public static TxnRequest EndMarker()
    {
        long value = NextValue();
        var key = ByteString.CopyFromUtf8($"{Prefix}end/{value}");
        var put = new RequestOp { RequestPut = new() { Key = key, Value = ByteString.CopyFromUtf8($"{value}") } };
        var read = new RequestOp { RequestRange = new() { Key = key } };
        return new TxnRequest
        {
            Compare = { new Compare { Key = key, Target = Compare.Types.CompareTarget.Create, CreateRevision = 0 } },
            Success = { put, read },
            Failure = { read },
        };
    }

    /// <summary>Returns the revision of a marker from the response to <see cref="EndMarker"/>.</summary>
    public static long RevisionOf(TxnResponse marker) => marker.Responses[^1].ResponseRange.Kvs[0].ModRevision;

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
