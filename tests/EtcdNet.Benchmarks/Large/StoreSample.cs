using System.Security.Cryptography;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Benchmarks.Large;

/// <summary>Checks that a member has the data that <see cref="Filler"/> loaded.</summary>
internal sealed class StoreSample(StoreShape shape)
{
    private const int SampledKeys = 500;

    private byte[]? _expected;

    /// <summary>
    /// Counts the keys, and reads keys that are spread evenly from the first to the last. Their values and revisions
    /// must be the same as in the first call. The reads are serializable, so the member itself must have the data.
    /// </summary>
    public async Task CheckAsync(ServerProcess member, string step)
    {
        using var client = new EtcdClient(member.ClientUrl);
        var all = new RangeRequest
        {
            Key = Filler.Prefix, RangeEnd = Filler.PrefixEnd, CountOnly = true, Serializable = true,
        };
        long count = (await client.RangeAsync(all)).Answer.Count;
        if (count != shape.Keys)
            throw new InvalidOperationException($"{count} keys after {step} instead of {shape.Keys}");
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        for (long i = 0; i < SampledKeys; i++)
        {
            int key = (int)(i * (shape.Keys - 1) / (SampledKeys - 1));
            var get = new RangeRequest { Key = Filler.Key(key), Serializable = true };
            if ((await client.RangeAsync(get)).Answer.Kvs is not [var pair] || pair.Value.Length != shape.ValueBytes)
                throw new InvalidOperationException($"key {key} is missing or truncated after {step}");
            hash.AppendData(pair.ToByteArray());
        }

        byte[] found = hash.GetHashAndReset();
        if (!found.AsSpan().SequenceEqual(_expected ??= found))
            throw new InvalidOperationException($"the values differ after {step}");
    }
}
