using System.Buffers;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Server.Consensus;
using EtcdNet.Server.Services;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Server.Tests;

/// <summary>Small puts are read and written without generated code, which says what is right.</summary>
public sealed class SmallPutTests
{
    private const int Rounds = 20_000;

    private readonly int _seed = TestSeed.Next();
    private readonly Random _random;

    public SmallPutTests() => _random = new Random(_seed);

    [Fact]
    public void What_is_read_is_what_the_generated_parser_reads()
    {
        int taken = 0;
        for (int round = 0; round < Rounds; round++)
        {
            byte[] bytes = Damaged(Some().ToByteArray());
            if (SmallPut.TryRead(new ReadOnlySequence<byte>(bytes)) is not { } read)
                continue;
            PutRequest expected = PutRequest.Parser.ParseFrom(bytes);
            // The connection uses its bytes again.
            Array.Clear(bytes);
            Assert.True(expected.Equals(read), $"seed {_seed}, round {round}");
            taken++;
        }
        Assert.InRange(taken, Rounds / 20, Rounds);
    }

    [Fact]
    public void The_entry_of_a_put_without_unknown_fields_has_the_bytes_of_generated_code()
    {
        for (int round = 0; round < Rounds; round++)
        {
            (PutRequest put, ulong id) = (Some(), Number());
            Assert.True(PutEntry.Fits(put), $"seed {_seed}, round {round}");
            byte[] entry = new byte[PutEntry.SizeOf(put, id)];
            PutEntry.Write(put, id, entry);
            var request = new InternalRaftRequest { Put = put, Header = new RequestHeader { ID = id } };
            Assert.True(entry.AsSpan().SequenceEqual(request.ToByteArray()) && request.Equals(EntryReader.Read(entry)), $"seed {_seed}, round {round}");
            put.MergeFrom(new byte[] { 0xf8, 0x07, 1 });
            Assert.False(PutEntry.Fits(put), $"seed {_seed}, round {round}");
        }
    }

    [Fact]
    public void An_answer_has_the_bytes_of_generated_code_or_is_left_to_it()
    {
        byte[] room = new byte[PutAnswer.BytesMax];
        for (int round = 0; round < Rounds; round++)
        {
            var answer = new PutResponse { Header = new ResponseHeader { ClusterId = Number(), MemberId = Number(), Revision = (long)Number(), RaftTerm = Number() } };
            Assert.True(room.AsSpan(0, PutAnswer.TryWrite(answer, room)!.Value).SequenceEqual(answer.ToByteArray()), $"seed {_seed}, round {round}");
            Assert.Null(PutAnswer.TryWrite(answer, room.AsSpan(1)));
            answer.PrevKv = new();
            Assert.Null(PutAnswer.TryWrite(answer, room));
        }
        var longest = new PutResponse { Header = new ResponseHeader { ClusterId = ulong.MaxValue, MemberId = ulong.MaxValue, Revision = -1, RaftTerm = ulong.MaxValue } };
        Assert.Equal(longest.CalculateSize(), PutAnswer.TryWrite(longest, room));
        // A field that is added to either message has to be written there too.
        Assert.Equal((2, 4), (PutResponse.Descriptor.Fields.InDeclarationOrder().Count, ResponseHeader.Descriptor.Fields.InDeclarationOrder().Count));
    }

    private PutRequest Some() => _random.Next(2) == 0
        ? new() { Key = Bytes(), Value = Bytes() }
        : new() { Key = Bytes(), Value = Bytes(), Lease = (long)Number(), PrevKv = Flag(), IgnoreValue = Flag(), IgnoreLease = Flag() };

    private byte[] Damaged(byte[] bytes)
    {
        if (Flag() && bytes.Length > 0)
            bytes[_random.Next(Math.Min(bytes.Length, 8))] ^= (byte)(1 << _random.Next(8));
        else if (Flag())
            Array.Resize(ref bytes, _random.Next(bytes.Length + 3));
        return bytes;
    }

    private ByteString Bytes()
    {
        byte[] bytes = new byte[_random.Next(1 << _random.Next(13))];
        _random.NextBytes(bytes);
        return ByteString.CopyFrom(bytes);
    }

    private ulong Number() => (ulong)_random.NextInt64(long.MinValue, long.MaxValue) >> _random.Next(64);

    private bool Flag() => _random.Next(2) == 0;
}
