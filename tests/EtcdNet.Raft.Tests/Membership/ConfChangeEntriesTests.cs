using EtcdNet.Protocol.Raftpb;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Raft.Tests.Membership;

/// <summary>Checks that configuration changes are encoded as in etcd.</summary>
public sealed class ConfChangeEntriesTests
{
    [Fact]
    public void V1_writes_all_scalars_and_only_a_context_that_is_there()
    {
        Assert.Equal("080010001800", Hex(new ConfChange().ToPayload()));
        Assert.Equal("080010001800", Hex(new ConfChange { Context = ByteString.Empty }.ToPayload()));
        Assert.Equal("08ac021003180522026869", Hex(new ConfChange
        {
            Id = 300, Type = ConfChangeType.ConfChangeAddLearnerNode, NodeId = 5,
            Context = ByteString.CopyFromUtf8("hi"),
        }.ToPayload()));
    }

    [Fact]
    public void V2_writes_all_scalars_of_every_change()
    {
        Assert.Equal("0800", Hex(new ConfChangeV2 { Context = ByteString.Empty }.ToPayload()));
        Assert.Equal("0802120408001001120408011002", Hex(new ConfChangeV2
        {
            Transition = ConfChangeTransition.JointExplicit,
            Changes =
            {
                new ConfChangeSingle { NodeId = 1 }, new ConfChangeSingle(ConfChangeType.ConfChangeRemoveNode, 2),
            },
        }.ToPayload()));
    }

    [Fact]
    public void What_is_written_is_read_back()
    {
        var v1 = new ConfChange
        {
            Id = ulong.MaxValue, Type = ConfChangeType.ConfChangeUpdateNode, NodeId = 1ul << 63,
            Context = ByteString.CopyFrom(new byte[300]),
        };
        Assert.Equal(v1, V1(Hex(v1.ToPayload())));

        var v2 = new ConfChangeV2
        {
            Transition = ConfChangeTransition.JointImplicit, Context = ByteString.CopyFrom(new byte[2]),
            Changes = { new ConfChangeSingle(ConfChangeType.ConfChangeAddNode, 7) },
        };
        Assert.Equal(v2, V2(Hex(v2.ToPayload())));
    }

    [Fact]
    public void Absent_and_unknown_fields_are_fine()
    {
        Assert.Equal(0ul, V1("").NodeId);
        Assert.Equal(new ConfChangeV2(), V2(""));
        Assert.Equal(5ul, V1("18055a0161" + "6001" + "6d01000000" + "710100000000000000").NodeId);
    }

    /// <summary>If it were read as the default, an unknown kind of change would add a voter.</summary>
    [Fact]
    public void An_unknown_enum_value_is_preserved()
    {
        Assert.Equal((ConfChangeType)7, V1("1007").Type);
        Assert.Equal((ConfChangeType)7, V2("12020807").Changes[0].Type);
        Assert.Equal((ConfChangeTransition)7, V2("0807").Transition);
    }

    [Theory]
    [InlineData("08")]
    [InlineData("0880")]
    [InlineData("2205aa")]
    [InlineData("0a0100")]
    [InlineData("00")]
    [InlineData("0b")]
    [InlineData("08ffffffffffffffffffffff01")]
    [InlineData("5b" + "5c")] // An unknown group.
    [InlineData("22" + "8080808010")] // A length of 2^32.
    [InlineData("8880808010" + "00")] // A tag of 2^32 + 8.
    [InlineData("1202" + "0a00")] // In V2, a change's type as bytes.
    public void Broken_bytes_are_refused(string hex)
    {
        Assert.Throws<InvalidDataException>(() => V1(hex));
        Assert.Throws<InvalidDataException>(() => V2(hex));
    }

    [Fact]
    public void Damaged_bytes_are_refused_or_read_but_never_worse()
    {
        var seed = TestSeed.Next();
        var random = new Random(seed);
        for (var round = 0; round < 3_000; round++)
        {
            var bytes = Convert.FromHexString(round % 2 == 0 ? "08ac021003180522026869" : "08021204080010011a026869");
            for (var i = random.Next(1, 4); i > 0; i--)
                bytes[random.Next(bytes.Length)] = (byte)random.Next(256);
            var error = Record.Exception(() => round % 2 == 0 ? V1(Hex(bytes)) : V2(Hex(bytes)));
            Assert.True(error is null or InvalidDataException, $"seed {seed} round {round}: {error}");
        }
    }

    private static ConfChange V1(string hex) =>
        new Entry(EntryType.ConfChange, 1, 1, Convert.FromHexString(hex)).ReadSingleChange();

    private static ConfChangeV2 V2(string hex) =>
        new Entry(EntryType.ConfChangeV2, 1, 1, Convert.FromHexString(hex)).ReadChange()!;

    private static string Hex(byte[] bytes) => Convert.ToHexStringLower(bytes);
}
