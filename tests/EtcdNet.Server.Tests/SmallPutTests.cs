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
    public void An_entry_has_the_bytes_of_generated_code_and_is_exact_without_text_or_unknown_fields()
    {
        for (int round = 0; round < Rounds; round++)
        {
            var request = new InternalRaftRequest { Put = Some(), Header = new RequestHeader { ID = Number() } };
            byte[] unknown = [0xf8, 0x07, 1];
            int oddity = _random.Next(12);
            switch (oddity)
            {
                case 0: request.Header.Username = "u"; break;
                case 1: request.Header.AuthRevision = 1; break;
                case 2: request.ID = 1; break;
                case 3: request.MergeFrom(unknown); break;
                case 4: request.Put.MergeFrom(unknown); break;
                case 5: request.Header.MergeFrom(unknown); break;
            }
            ReadOnlyMemory<byte> entry = EntryEncoder.Encode(request, request.CalculateSize(), out bool isExact);
            Assert.True(entry.Span.SequenceEqual(request.ToByteArray()) && isExact == oddity > 5, $"seed {_seed}, round {round}");
            Assert.True(!isExact || request.Equals(EntryReader.Read(entry.Span)), $"seed {_seed}, round {round}");
        }
    }

    [Fact]
    public void The_look_ahead_finds_the_key_of_a_put_and_takes_any_bytes()
    {
        for (int round = 0; round < Rounds; round++)
        {
            PutRequest put = Some();
            byte[] entry = new InternalRaftRequest { Put = put, Header = new RequestHeader { ID = Number() } }.ToByteArray();
            Assert.True(EntryLookahead.KeyOf(entry).Span.SequenceEqual(put.Key.Span), $"seed {_seed}, round {round}");
            Assert.InRange(EntryLookahead.KeyOf(Damaged(entry)).Length, 0, entry.Length + 3);
        }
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
