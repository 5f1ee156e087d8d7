using System.Buffers.Binary;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Text;

namespace EtcdNet.Conformance.Protocol.Frames.Wire;

/// <summary>
/// The client's side of an HTTP/2 connection, which sends any frame in any state. It reads only while its user waits
/// for a condition, so the frames that it sends in between do not depend on the server's speed.
/// </summary>
internal sealed class FrameConnection : IDisposable
{
    private const int DefaultWindow = 65_535;
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(60);

    private readonly TcpClient _tcp = new(AddressFamily.InterNetwork) { NoDelay = true };
    private readonly HpackEncoder _encoder = new();
    private readonly HpackDecoder _decoder = new();
    private readonly Dictionary<int, Call> _calls = [];
    private readonly List<byte> _output = [];
    private readonly List<byte> _block = [];
    private readonly byte[] _input = new byte[2 * Frame.PayloadBytesMax];
    private Stream _stream = Stream.Null;
    private Range _unread;
    private bool _blockEndsStream;
    private int _nextId = 1;
    private int _streamWindow = DefaultWindow;
    private long _window = DefaultWindow;

    /// <summary>Receives a line for each frame, if set.</summary>
    public List<string>? Trace { get; set; }

    public int PingAnswers { get; private set; }

    /// <summary>The bytes that are queued but not yet written.</summary>
    public int Unsent => _output.Count;

    public async Task ConnectAsync(int port, SslClientAuthenticationOptions? tls)
    {
        using var limit = new CancellationTokenSource(s_patience);
        await _tcp.ConnectAsync(IPAddress.Loopback, port, limit.Token);
        _stream = _tcp.GetStream();
        if (tls is not null)
        {
            var secure = new SslStream(_stream);
            _stream = secure;
            await secure.AuthenticateAsClientAsync(tls, limit.Token);
        }

        _output.AddRange("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8);
        // The responses never fill these windows.
        Queue(Frame.Setting(Frame.WindowSetting, 1 << 24));
        Queue(Frame.WindowUpdate(0, 1 << 28));
    }

    /// <summary>Takes the next stream ID without sending anything.</summary>
    public Call NewCall()
    {
        var call = _calls[_nextId] = new Call(_nextId);
        _nextId += 2;
        return call;
    }

    /// <summary>Returns the DATA bytes that flow control allows on a stream.</summary>
    public long Room(Call call) => Math.Min(_window, _streamWindow + call.Credit);

    public void Queue(Frame frame)
    {
        Trace?.Add($"> {frame}");
        if (frame.Type == FrameType.Data)
        {
            _window -= frame.Payload.Length;
            _calls[frame.Stream].Credit -= frame.Payload.Length;
        }

        frame.WriteTo(_output);
    }

    public void QueueHeaders(Call call, IEnumerable<Field> fields, bool isLast, HeaderStyle style, Random random)
    {
        // Leaves room for padding and a priority.
        const int FragmentBytesMax = Frame.PayloadBytesMax - 261;
        List<string>? notes = Trace is null ? null : [];
        byte[] block = _encoder.Encode(fields, style, random, notes);
        int lastCut = Math.Clamp(block.Length - 1, 0, style.LastCut);
        List<int> ends = style.HasEmptyEnd ? [block.Length, block.Length] : [block.Length];
        ends.AddRange(Enumerable.Range(0, style.Continuations).Select(_ => random.Next(lastCut + 1)));
        ends.AddRange(Enumerable.Range(1, block.Length / FragmentBytesMax).Select(static n => n * FragmentBytesMax));
        ends.Sort();
        int flags = (isLast ? Frame.EndStream : 0) | (ends.Count == 1 ? Frame.EndHeaders : 0)
            | (style.HasPriority ? Frame.HasPriority : 0);
        byte[] priority = style.HasPriority ? Frame.Priority(call.Id, 0).Payload : [];
        Queue(new Frame(FrameType.Headers, flags, call.Id, [.. priority, .. block[..ends[0]]]).Pad(style.Padding));
        Trace?.Add($"    {string.Join(" | ", notes!.Take(12))}");
        for (int i = 1; i < ends.Count; i++)
        {
            flags = i == ends.Count - 1 ? Frame.EndHeaders : 0;
            Queue(new Frame(FrameType.Continuation, flags, call.Id, block[ends[i - 1]..ends[i]]));
        }
    }

    /// <summary>Writes the first queued bytes, which can end within a frame.</summary>
    public async Task WriteAsync(int count)
    {
        byte[] bytes = [.. _output[..count]];
        _output.RemoveRange(0, count);
        using var limit = new CancellationTokenSource(s_patience);
        try
        {
            await _stream.WriteAsync(bytes, limit.Token);
        }
        catch (OperationCanceledException)
        {
            throw new SequenceEndedException(SequenceEndedException.Silence);
        }
        catch (IOException)
        {
            // The reason is in the frames that the server sent before it closed the connection.
            await ReadUntilAsync(static () => false);
        }
    }

    /// <summary>Writes all queued frames, and reads until the condition holds.</summary>
    public async Task WaitAsync(Func<bool> condition)
    {
        if (Unsent > 0)
            await WriteAsync(Unsent);
        await ReadUntilAsync(condition);
    }

    /// <summary>Reads until the condition holds. Acknowledgements are queued for the next write.</summary>
    public async Task ReadUntilAsync(Func<bool> condition)
    {
        using var limit = new CancellationTokenSource(s_patience);
        try
        {
            while (!condition())
            {
                if (TakeFrame() is { } frame)
                    Receive(frame);
                else
                    await FillAsync(limit.Token);
            }
        }
        catch (OperationCanceledException)
        {
            throw new SequenceEndedException(SequenceEndedException.Silence);
        }
        catch (IOException)
        {
            throw new SequenceEndedException("connection closed without GOAWAY");
        }
    }

    public void Dispose()
    {
        _stream.Dispose();
        _tcp.Dispose();
    }

    private async Task FillAsync(CancellationToken cancellation)
    {
        int kept = _input.AsSpan(_unread).Length;
        _input.AsSpan(_unread).CopyTo(_input);
        _unread = ..(kept + await _stream.ReadAtLeastAsync(_input.AsMemory(kept), 1, true, cancellation));
    }

    private Frame? TakeFrame()
    {
        ReadOnlySpan<byte> bytes = _input.AsSpan(_unread);
        if (bytes.Length < Frame.PrefixBytes)
            return null;
        int size = Frame.PrefixBytes + (int)(BinaryPrimitives.ReadUInt32BigEndian(bytes) >> 8);
        if (bytes.Length < size)
            return null;
        _unread = (_unread.Start.Value + size).._unread.End;
        int stream = BinaryPrimitives.ReadInt32BigEndian(bytes[5..]);
        return new Frame((FrameType)bytes[3], bytes[4], stream, [.. bytes[Frame.PrefixBytes..size]]);
    }

    private void Receive(Frame frame)
    {
        Trace?.Add($"< {frame}");
        switch (frame.Type)
        {
            case FrameType.GoAway:
                string text = Field.Printable(Encoding.Latin1.GetString(frame.Payload.AsSpan(8)));
                throw new SequenceEndedException($"GOAWAY {(ErrorCode)frame.NumberAt(4)} {text}".TrimEnd());
            case FrameType.Settings when !frame.Has(Frame.Ack):
                for (int at = 0; at < frame.Payload.Length; at += 6)
                {
                    if (BinaryPrimitives.ReadUInt16BigEndian(frame.Payload.AsSpan(at)) == Frame.WindowSetting)
                        _streamWindow = frame.NumberAt(at + 2);
                }

                Queue(frame with { Flags = Frame.Ack, Payload = [] });
                break;
            case FrameType.Ping when frame.Has(Frame.Ack):
                PingAnswers++;
                break;
            case FrameType.Ping:
                Queue(frame with { Flags = Frame.Ack });
                break;
            case FrameType.WindowUpdate when frame.Stream == 0:
                _window += frame.NumberAt(0);
                break;
            case not FrameType.Settings:
                Receive(frame, _calls.GetValueOrDefault(frame.Stream)
                    ?? throw new SequenceEndedException($"{frame.Type} on a stream that the client never used"));
                break;
        }
    }

    private void Receive(Frame frame, Call call)
    {
        switch (frame.Type)
        {
            case FrameType.WindowUpdate:
                call.Credit += frame.NumberAt(0);
                break;
            case FrameType.Reset:
                call.OnReset((ErrorCode)frame.NumberAt(0));
                break;
            case FrameType.Data:
                call.OnData(frame.Payload);
                if (frame.Has(Frame.EndStream))
                    call.OnEnd();
                break;
            case FrameType.Headers or FrameType.Continuation:
                if (frame.Type == FrameType.Headers)
                    _blockEndsStream = frame.Has(Frame.EndStream);
                _block.AddRange(frame.Payload);
                if (!frame.Has(Frame.EndHeaders))
                    break;
                List<Field> fields = _decoder.Decode([.. _block]);
                _block.Clear();
                Trace?.Add($"    {string.Join(" | ", fields)}");
                call.OnHeaders(fields);
                if (_blockEndsStream)
                    call.OnEnd();
                break;
        }
    }
}
