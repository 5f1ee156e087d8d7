using System.Buffers;
using System.Buffers.Binary;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;

namespace EtcdNet.Epoll.Tests.Protocol;

/// <summary>One call of a <see cref="ModelClient"/>: its unsent frames and its expected response.</summary>
internal sealed class ModelStream
{
    private const int FrameBytesMax = 16 * 1024;

    private readonly Queue<Frame[]> _unsent = new();
    private readonly ArrayBufferWriter<byte> _answer = new();
    private readonly byte[] _expected;
    private readonly Random _random;

    public ModelStream(int id, Random random)
    {
        (Id, _random) = (id, random);
        bool isUnary = random.Next(4) > 0;
        byte[][] messages = isUnary ? [Repeated()] : [.. Enumerable.Range(0, random.Next(1, 8)).Select(_ => Watch())];
        _expected = [.. messages.SelectMany(message => GrpcClient.Frame(isUnary ? message : Created(message)))];
        AddHeaders(RawHttp2.HeaderBlock(isUnary ? EchoHost.Repeat : EchoHost.Watch, "localhost", huffman: random.Next(2) == 0, representation: 0x01), 0);
        AddBody([.. messages.SelectMany(static message => GrpcClient.Frame(message))]);
        if (random.Next(4) == 0)
            CutAt(random.Next(1, _unsent.Count + 1));
    }

    public int Id { get; }

    /// <summary>The number of bytes that the server may still send.</summary>
    public long Window { get; set; }

    public bool IsCut { get; private set; }

    public bool HasAnswer { get; private set; }

    public bool IsOver => _unsent.Count == 0 && (IsCut || HasAnswer);

    /// <summary>The flow-control cost of the next frames, or null if all frames have been sent.</summary>
    public int? NextBytes => _unsent.TryPeek(out Frame[]? next) ? next.Where(static frame => frame.Type == Frame.Data).Sum(static frame => frame.Payload.Length) : null;

    /// <summary>Dequeues the next group of frames, which must be sent contiguously.</summary>
    public Frame[] TakeNext()
    {
        Frame[] next = _unsent.Dequeue();
        IsCut |= next[0].Type == Frame.Reset;
        return next;
    }

    /// <summary>Processes a response frame.</summary>
    public void Receive(Frame frame)
    {
        Assert.False(HasAnswer, "a frame after the last one");
        if (frame.Type == Frame.Data)
        {
            Assert.True(_answer.WrittenCount + frame.Payload.Length <= _expected.Length, "the answer is too long");
            Assert.True(frame.Payload.AsSpan().SequenceEqual(_expected.AsSpan(_answer.WrittenCount, frame.Payload.Length)), "the answer is another one's");
            _answer.Write(frame.Payload);
        }
        HasAnswer = (frame.Flags & Frame.EndStream) != 0;
        Assert.True(!HasAnswer || _answer.WrittenCount == _expected.Length, $"{_answer.WrittenCount} of {_expected.Length} bytes");
    }

    public override string ToString() => $"{Id} with window {Window}, {_unsent.Count} frames to send, {_answer.WrittenCount} of {_expected.Length} bytes received";

    private byte[] Repeated()
    {
        byte[] value = new byte[_random.Next(5) == 0 ? _random.Next(300_000) : _random.Next(100)];
        Array.Fill(value, (byte)('a' + (Id / 2 % 26)));
        return new KeyValue { Key = ByteString.CopyFromUtf8($"call {Id}"), Value = ByteString.CopyFrom(value), Version = _random.Next(1, 100) }.ToByteArray();
    }

    private byte[] Watch() => new WatchRequest { CreateRequest = new WatchCreateRequest { WatchId = (Id * 100L) + _random.Next(100) } }.ToByteArray();

    private static byte[] Created(byte[] request) =>
        new WatchResponse { WatchId = WatchRequest.Parser.ParseFrom(request).CreateRequest.WatchId, Created = true }.ToByteArray();

    private void AddHeaders(byte[] block, byte flags)
    {
        byte[][] parts = Split(block, _random.Next(3) == 0 ? 20 : block.Length);
        _unsent.Enqueue([.. parts.Select((part, i) =>
        {
            byte end = i == parts.Length - 1 ? Frame.EndHeaders : (byte)0;
            return i == 0 ? Padded(Frame.Headers, (byte)(flags | end), part) : new Frame(Frame.Continuation, end, Id, part);
        })]);
    }

    private void AddBody(byte[] body)
    {
        byte[][] parts = Split(body, body.Length < 1000 && _random.Next(3) == 0 ? 9 : FrameBytesMax - 256);
        // END_STREAM may be on the last data frame, on an empty frame or on trailers.
        int end = _random.Next(4);
        for (int i = 0; i < parts.Length; i++)
            _unsent.Enqueue([Padded(Frame.Data, end > 1 && i == parts.Length - 1 ? Frame.EndStream : (byte)0, parts[i])]);
        if (end == 0)
            AddHeaders([0x00, .. RawHttp2.PlainString("trailer"), .. RawHttp2.PlainString("x")], Frame.EndStream);
        else if (end == 1)
            _unsent.Enqueue([Padded(Frame.Data, Frame.EndStream, [])]);
    }

    private void CutAt(int place)
    {
        Frame[][] kept = [.. _unsent.Take(place)];
        _unsent.Clear();
        foreach (Frame[] frames in kept)
            _unsent.Enqueue(frames);
        _unsent.Enqueue([new Frame(Frame.Reset, 0, Id, [0, 0, 0, 8])]);
    }

    private byte[][] Split(byte[] bytes, int most)
    {
        List<byte[]> parts = [];
        for (int at = 0; at < bytes.Length; at += parts[^1].Length)
            parts.Add(bytes[at..Math.Min(bytes.Length, at + _random.Next(1, most + 1))]);
        return [.. parts];
    }

    private Frame Padded(byte type, byte flags, byte[] payload)
    {
        if (_random.Next(3) > 0)
            return new Frame(type, flags, Id, payload);
        byte padding = (byte)_random.Next(200);
        byte[] priority = type == Frame.Headers ? [0, 0, 0, 0, 16] : [];
        return new Frame(type, (byte)(flags | Frame.Padded | (type == Frame.Headers ? Frame.Priority : 0)), Id, [padding, .. priority, .. payload, .. new byte[padding]]);
    }
}
