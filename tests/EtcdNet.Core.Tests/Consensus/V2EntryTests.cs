using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Membershippb;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Consensus;

/// <summary>Tests the two formats, v2 and v3, in which etcd writes requests to the log.</summary>
public sealed class V2EntryTests
{
    private static readonly string[] s_methods = ["PUT", "POST", "DELETE", "QGET", "SYNC"];

    /// <summary>Entry 5 of a cluster bootstrapped by etcd 3.5.30.</summary>
    private const string Recorded =
        "0882ccebdec2bfa8e7d50112035055541a0a2f302f76657273696f6e2205332e302e302800320038004800500058006000680070007800800100";

    [Fact]
    public void An_entry_of_a_real_3_5_sets_the_cluster_version()
    {
        byte[] entry = Convert.FromHexString(Recorded);
        Assert.Equal(0ul, EntryHeader.RequestId(entry));
        Request request = EntryReader.Read(entry).V2;
        Assert.Equal(("PUT", "/0/version", "3.0.0", 0xd5cea1fc2bdae602), (request.Method, request.Path, request.Val, request.ID));
    }

    [Fact]
    public void Both_forms_are_told_apart_whatever_they_hold()
    {
        var random = new Random(TestSeed.Next());
        for (int i = 0; i < 5000; i++)
        {
            var old = new Request
            {
                Method = s_methods[random.Next(s_methods.Length)], Path = $"/{random.Next(3)}/{Text(random)}", Val = Text(random),
                Dir = random.Next(2) == 0, PrevIndex = (ulong)random.Next(3), Expiration = random.NextInt64(), Time = random.NextInt64(),
            };
            if (random.Next(10) > 0)
                old.ID = (ulong)random.NextInt64() >> random.Next(63);
            Assert.Equal(old, EntryReader.Read(old.ToByteArray()).V2);

            // The same request wrapped in an InternalRaftRequest, and requests that are not v2 requests.
            InternalRaftRequest[] others =
            [
                new() { Header = new RequestHeader { ID = old.ID }, V2 = old },
                new() { ID = old.ID, Put = new PutRequest { Key = ByteString.CopyFromUtf8(old.Method), Value = ByteString.CopyFromUtf8(Text(random)) } },
                new() { Header = new RequestHeader { ID = 1 }, Range = new RangeRequest { Key = ByteString.CopyFromUtf8(Text(random)) } },
                new() { ClusterVersionSet = new ClusterVersionSetRequest { Ver = old.Method } },
            ];
            foreach (InternalRaftRequest request in others)
                Assert.Equal(request, EntryReader.Read(request.ToByteArray()));
        }
    }

    [Fact]
    public void What_is_cut_off_is_no_request()
    {
        byte[] entry = Convert.FromHexString(Recorded);
        for (int length = 1; length < 16; length++)
        {
            Exception? error = Record.Exception(() => EntryReader.Read(entry.AsSpan(0, length)));
            Assert.True(error is null or InvalidProtocolBufferException, $"{length}: {error}");
        }
    }

    private static string Text(Random random) => new([.. Enumerable.Range(0, random.Next(40)).Select(_ => (char)random.Next(' ', 'ÿ'))]);
}
