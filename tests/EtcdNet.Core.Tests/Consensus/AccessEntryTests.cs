using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Raft;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace EtcdNet.Core.Tests.Consensus;

/// <summary>Tests recognizing the entries that change access.</summary>
public sealed class AccessEntryTests
{
    [Fact]
    public void Every_request_type_has_the_effect_that_its_name_implies()
    {
        foreach (FieldDescriptor field in InternalRaftRequest.Descriptor.Fields.InDeclarationOrder()
            .Where(static field => field.FieldType == FieldType.Message))
        {
            var request = new InternalRaftRequest { ID = 1, Header = new() { ID = 2, Username = "root" } };
            field.Accessor.SetValue(request, field.MessageType.Parser.ParseFrom([]));
            AccessEffect expected = field.Name.Split('_') switch
            {
                not ["auth", ..] or [.., "get" or "list" or "status"] => AccessEffect.None,
                [.., "enable"] => AccessEffect.EnablesAuthentication,
                [.., "disable"] => AccessEffect.DisablesAuthentication,
                [.., "add"] or [.., "grant", "role"] => AccessEffect.Widens,
                _ => AccessEffect.MayRestrict,
            };
            Assert.Equal((field.Name, expected), (field.Name, EffectOf(request.ToByteArray())));
        }
    }

    [Theory]
    [InlineData("PUT", "/2/enabled", true)]
    [InlineData("DELETE", "/2/users/u", true)]
    [InlineData("QGET", "/2/users/u", false)]
    [InlineData("PUT", "/1/2", false)]
    [InlineData("PUT", "/0/version", false)]
    [InlineData("SYNC", "", false)]
    public void A_v2_request_counts_if_it_writes_users_or_roles(string method, string path, bool changes)
    {
        var request = new Request { ID = 7, Method = method, Path = path, Val = "/2" };
        AccessEffect expected = changes ? AccessEffect.MayRestrict : AccessEffect.None;
        Assert.Equal(expected, EffectOf(request.ToByteArray()));
        Assert.Equal(expected, EffectOf(new InternalRaftRequest { V2 = request, Header = new() }.ToByteArray()));
    }

    [Fact]
    public void Random_bytes_are_classified_without_an_error()
    {
        var random = new Random(1);
        for (int i = 0; i < 20_000; i++)
        {
            byte[] data = new byte[random.Next(12)];
            random.NextBytes(data);
            Assert.True(Enum.IsDefined(EffectOf(data)));
        }
    }

    private static AccessEffect EffectOf(byte[] data) => AccessEntry.EffectOf(new Entry(EntryType.Normal, 1, 1, data));
}
