using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Storage.Snapshots;
using Google.Protobuf;

namespace EtcdNet.Storage.Tests;

/// <summary>Compares the sorter with a sorted dictionary.</summary>
public sealed class KeySorterTests
{
    [Fact]
    public void The_last_pair_of_each_key_is_returned_in_order_for_any_size_of_runs()
    {
        for (int seed = 0; seed < 40; seed++)
        {
            var random = new Random(seed);
            using var sorter = new KeySorter(runBytes: 1 << random.Next(20));
            var model = new SortedDictionary<string, (KeyValue, bool)>(StringComparer.Ordinal);
            for (int i = 0; i < seed * seed; i++)
            {
                byte[] key = random.GetItems<byte>([0, 1, 0xff], i % 200 == 199 ? 20_000 : random.Next(1, 8));
                var pair = new KeyValue { Key = ByteString.CopyFrom(key), Value = ByteString.CopyFromUtf8($"{i}") };
                string name = Convert.ToHexString(key);
                model[name] = (pair, model.ContainsKey(name));
                sorter.Add(pair);
            }
            Assert.Equal(model.Values, sorter.Read());
            Assert.Equal(model.Values, sorter.Read());
        }
    }
}
