using System.Buffers.Binary;

namespace EtcdNet.Peer.Wire;

/// <summary>Encodes a batch of lease IDs, or their TTLs, as little-endian 64-bit numbers.</summary>
internal static class LeaseCodec
{
    /// <summary>The route that renews each lease and responds with its TTL.</summary>
    public const string RenewalPath = "/etcdnet/leases";

    /// <summary>The route that responds with each lease's remaining and granted TTL.</summary>
    public const string TimeToLivePath = "/etcdnet/leases/ttl";

    /// <summary>Replaces both TTLs of a lease that does not exist.</summary>
    public const long Missing = long.MinValue;

    public static byte[] Write(IReadOnlyList<long> numbers)
    {
        byte[] bytes = new byte[numbers.Count * sizeof(long)];
        for (int i = 0; i < numbers.Count; i++)
            BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(i * sizeof(long)), numbers[i]);
        return bytes;
    }

    /// <exception cref="InvalidDataException">The last number is incomplete.</exception>
    public static long[] Read(byte[] bytes)
    {
        if (bytes.Length % sizeof(long) != 0)
            throw new InvalidDataException("the batch ends within a number");
        long[] numbers = new long[bytes.Length / sizeof(long)];
        for (int i = 0; i < numbers.Length; i++)
            numbers[i] = BinaryPrimitives.ReadInt64LittleEndian(bytes.AsSpan(i * sizeof(long)));
        return numbers;
    }
}
