using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Clusters;
using Google.Protobuf;

namespace EtcdNet.Cluster.Tests.Growth.Aging;

/// <summary>
/// Replaces data without changing its amount. Cold keys never change, so collection has to copy them. Hot keys are
/// overwritten in every round. All others belong to a generation, whose names are never used again once it is deleted.
/// </summary>
internal sealed class Workload
{
    private const int Generations = 3;
    private const int ColdKeys = 2_000;
    private const int HotKeys = 64;
    private const int HotValueBytes = 16 << 10;

    /// <summary>Every transaction compares and changes this key, so that a repeated one has no effect.</summary>
    private const string GuardKey = "guard";

    private static readonly int s_keysPerGeneration = Soak.IsOn ? 10_000 : 3_000;

    /// <summary>
    /// A generation takes 80 entries, so that a member that misses them needs a snapshot. A transaction has at most 128
    /// operations, and one of them updates <see cref="GuardKey"/>.
    /// </summary>
    private static readonly int s_putsPerTxn = s_keysPerGeneration / 80;

    private readonly AgingClient _client;
    private readonly Random _random;
    private readonly byte[] _noise = new byte[1 << 20];
    private int _generations;

    public Workload(AgingClient client, Random random)
    {
        (_client, _random) = (client, random);
        random.NextBytes(_noise);
    }

    public ExpectedStore Expected { get; } = new();

    public async Task FillAsync(ClusterMember member)
    {
        await PutAsync(member, "cold/", ColdKeys, SmallValueBytes);
        while (_generations < Generations)
            await AddGenerationAsync(member);
    }

    /// <summary>
    /// Deletes the oldest generation and writes a new one. Meanwhile, each member lists the keys as they were before.
    /// Then compacts a part of this history.
    /// </summary>
    /// <returns>The revision of the compaction, which is before the current one.</returns>
    public async Task<long> ChurnAsync(ClusterMember[] members)
    {
        ClusterMember writer = members[_random.Next(members.Length)];
        long before = Expected.Revision;
        KeyValue[] old = Expected.At(before);
        await DeleteOldestGenerationAsync(writer);
        long deletion = Expected.Revision;
        await Task.WhenAll(
            members.Select(member => _client.ExpectAsync(member, before, old)).Append(AddGenerationAsync(writer)));

        // A compaction at the revision of the deletion is a special case, because it keeps the tombstones.
        long revision = _random.Next(4) == 0 ? deletion : _random.NextInt64(deletion + 1, Expected.Revision);
        await CompactAsync(writer, revision);
        return revision;
    }

    public Task CompactAsync(ClusterMember member, long revision)
    {
        Expected.Compact(revision);
        return _client.CompactAsync(member, revision);
    }

    private static int SmallValueBytes(int number) => number % 400;

    private static string PrefixOf(int generation) => $"generation/{generation:D6}/";

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    private async Task AddGenerationAsync(ClusterMember member)
    {
        await PutAsync(member, "hot/", HotKeys, static _ => HotValueBytes);
        await PutAsync(member, PrefixOf(_generations++), s_keysPerGeneration, SmallValueBytes);
    }

    private Task DeleteOldestGenerationAsync(ClusterMember member)
    {
        string prefix = PrefixOf(_generations - Generations);
        TxnRequest txn = BeginTxn();
        txn.Success.Add(new RequestOp
        {
            RequestDeleteRange = new() { Key = Bytes(prefix), RangeEnd = Bytes(prefix[..^1] + '0') },
        });
        Expected.Delete(prefix);
        return CommitAsync(member, txn);
    }

    private async Task PutAsync(ClusterMember member, string prefix, int keys, Func<int, int> valueBytes)
    {
        int[] numbers = [.. Enumerable.Range(0, keys)];
        _random.Shuffle(numbers);
        foreach (int[] batch in numbers.Chunk(s_putsPerTxn))
        {
            TxnRequest txn = BeginTxn();
            foreach (int number in batch)
                AddPut(txn, $"{prefix}{number:D5}", valueBytes(number));
            await CommitAsync(member, txn);
        }
    }

    private TxnRequest BeginTxn()
    {
        var txn = new TxnRequest();
        txn.Compare.Add(new Compare
        {
            Key = Bytes(GuardKey), Target = Compare.Types.CompareTarget.Version, Version = Expected.Revision - 1,
        });
        Expected.Advance();
        AddPut(txn, GuardKey, valueBytes: 0);
        return txn;
    }

    private void AddPut(TxnRequest txn, string key, int valueBytes)
    {
        ByteString value = ByteString.CopyFrom(_noise, _random.Next(_noise.Length - valueBytes), valueBytes);
        txn.Success.Add(new RequestOp { RequestPut = new() { Key = Bytes(key), Value = value } });
        Expected.Put(key, value);
    }

    private async Task CommitAsync(ClusterMember member, TxnRequest txn) =>
        Assert.Equal(Expected.Revision, (await _client.CallAsync<TxnResponse>(member, "KV/Txn", txn)).Header.Revision);
}
