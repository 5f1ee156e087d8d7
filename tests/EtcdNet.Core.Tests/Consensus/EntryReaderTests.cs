using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Requests;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Consensus;

/// <summary>Tests that the proposing member and the members that read the log entry see the same request.</summary>
public sealed class EntryReaderTests
{
    [Fact]
    public void What_was_read_is_written_so_that_it_is_read_as_the_same()
    {
        int seed = TestSeed.Next(), proven = 0;
        var requests = new EdgeRequests(new Random(seed));
        for (int round = 0; round < 500; round++)
        {
            (string path, byte[] bytes) = requests.Next();
            int field = path switch
            {
                "/etcdserverpb.KV/Put" => InternalRaftRequest.PutFieldNumber,
                "/etcdserverpb.KV/Txn" => InternalRaftRequest.TxnFieldNumber,
                "/etcdserverpb.Auth/UserAdd" => InternalRaftRequest.AuthUserAddFieldNumber,
                "/etcdserverpb.Auth/RoleGrantPermission" => InternalRaftRequest.AuthRoleGrantPermissionFieldNumber,
                _ => 0,
            };
            if (field == 0)
                continue;
            InternalRaftRequest request = EntryReader.Read(new RawMessage().Bytes(field, bytes).ToArray());
            byte[] entry = request.ToByteArray();
            Assert.True(EntryReader.Read(entry).Equals(request), $"seed {seed}, round {round}");
            proven += ReferenceEquals(EntryReader.AsRead(request, entry), request) ? 1 : 0;
        }
        Assert.True(proven > 50, $"seed {seed}: only {proven} requests were not read twice");
    }

    [Fact]
    public void Half_a_surrogate_pair_means_to_the_proposer_what_the_others_read()
    {
        var written = new InternalRaftRequest { AuthUserAdd = new AuthUserAddRequest { Name = "a\uD800" } };
        byte[] entry = written.ToByteArray();
        InternalRaftRequest read = EntryReader.AsRead(written, entry);
        Assert.Equal("a\uFFFD", read.AuthUserAdd.Name);
        Assert.Equal(EntryReader.Read(entry), read);
    }

    [Fact]
    public void An_unknown_field_is_not_proposed_as_if_everybody_knew_it()
    {
        var written = InternalRaftRequest.Parser.ParseFrom(new RawMessage().Bytes(InternalRaftRequest.PutFieldNumber, new RawMessage().Number(1000, 1).ToArray()).ToArray());
        InternalRaftRequest read = EntryReader.AsRead(written, written.ToByteArray());
        Assert.Equal(new InternalRaftRequest { Put = new PutRequest() }, read);
    }
}
