using System.Buffers.Binary;
using EtcdNet.Epoll.Protocol;

namespace EtcdNet.Epoll.Tests.Protocol;

/// <summary>
/// A client that sends random valid HTTP/2 frames. It checks that each response matches its request and that no window
/// is exceeded.
/// </summary>
internal sealed class ModelClient(RawHttp2 connection, Random random)
{
    private const int ServerWindow = Http2Connection.WindowBytes;
    private const int ServerStreamWindow = Http2Connection.StreamWindowBytes;
    private const int OpenMax = 12;

    private readonly Dictionary<int, ModelStream> _open = [];
    private readonly HashSet<int> _begun = [];
    private readonly List<ModelStream> _notLowered = [];
    private readonly Dictionary<int, long> _serverWindows = [];
    private long _window = 65_535;
    private long _serverWindow = 65_535;
    private int _streamWindow = 65_535;
    private int _lastStream = -1;
    private int? _lowered = 0; // unacknowledged window reduction by SETTINGS; 0 for the first SETTINGS frame

    /// <summary>Makes the given number of calls and waits until all have finished.</summary>
    public async Task RunAsync(int calls)
    {
        while (calls > 0 || _open.Count > 0)
        {
            while (calls > 0 && _open.Count < OpenMax)
            {
                Open();
                calls--;
            }
            bool hasSent = await SendSomeAsync();
            while (connection.HasData || !hasSent)
            {
                await ReceiveAsync();
                hasSent = true;
            }
        }
        // The server must return credit for all consumed or discarded data, except a small remainder.
        while (_serverWindow <= ServerWindow - ReceiveWindow.WithheldBytesMax)
            await ReceiveAsync();
    }

    private void Open()
    {
        var stream = new ModelStream(_lastStream += 2, random) { Window = _streamWindow };
        _open.Add(stream.Id, stream);
        _serverWindows.Add(stream.Id, ServerStreamWindow);
    }

    /// <summary>Sends a few frames of random calls, split at random. Returns false if nothing could be sent.</summary>
    private async Task<bool> SendSomeAsync()
    {
        List<Frame> frames = [];
        for (int i = random.Next(1, 6); i > 0; i--)
            frames.AddRange(NextOfAny());
        if (random.Next(20) == 0 && _lowered is null)
            frames.Add(ChangeWindow());
        bool mustGrant = frames.Count == 0;
        if (mustGrant || random.Next(3) == 0)
            frames.AddRange(Grants(mustGrant));
        if (frames.Count == 0)
            return false;
        byte[] bytes = [.. frames.SelectMany(static frame => frame.Encode())];
        int cut = random.Next(bytes.Length);
        await connection.SendAsync(bytes[..cut]);
        await connection.SendAsync(bytes[cut..]);
        return !mustGrant;
    }

    private Frame[] NextOfAny()
    {
        // The first frame opens a stream, and streams must be opened in order.
        int? unbegun = _open.Values.Where(stream => !_begun.Contains(stream.Id)).Select(static stream => (int?)stream.Id).Min();
        ModelStream[] ready = [.. _open.Values.Where(stream =>
            stream.NextBytes is { } bytes && bytes <= Math.Min(_serverWindow, _serverWindows[stream.Id]) && (_begun.Contains(stream.Id) || stream.Id == unbegun))];
        if (ready.Length == 0)
            return [];
        ModelStream next = ready[random.Next(ready.Length)];
        _begun.Add(next.Id);
        _serverWindow -= next.NextBytes!.Value;
        _serverWindows[next.Id] -= next.NextBytes!.Value;
        Frame[] frames = next.TakeNext();
        Forget(next);
        return frames;
    }

    private void Forget(ModelStream stream)
    {
        if (stream.IsOver)
            _open.Remove(stream.Id);
    }

    /// <summary>
    /// Changes the initial stream window. An increase applies immediately, and a decrease once it is acknowledged.
    /// </summary>
    private Frame ChangeWindow()
    {
        int window = random.Next(3) switch { 0 => random.Next(10), 1 => random.Next(1000), _ => random.Next(200_000) };
        int change = window - _streamWindow;
        if (change > 0)
        {
            foreach (ModelStream stream in _open.Values)
                stream.Window += change;
        }
        else
        {
            _notLowered.AddRange(_open.Values.Where(stream => _begun.Contains(stream.Id)));
            foreach (ModelStream stream in _open.Values.Except(_notLowered))
                stream.Window += change;
        }
        _lowered = Math.Min(change, 0);
        _streamWindow = window;
        return new Frame(Frame.Settings, 0, 0, [0, 4, .. Number(window)]);
    }

    private IEnumerable<Frame> Grants(bool mustGrant)
    {
        if (_window < (mustGrant ? 1 : 100_000))
            yield return Grant(0, random.Next(1, 100_000));
        foreach (ModelStream stream in _open.Values.Where(stream => _begun.Contains(stream.Id) && (stream.Window <= 0 || (!mustGrant && random.Next(4) == 0))))
            yield return Grant(stream.Id, (mustGrant ? (int)-stream.Window : 0) + (random.Next(3) == 0 ? 1 : random.Next(1, 50_000)));
    }

    private Frame Grant(int stream, int bytes)
    {
        if (stream == 0)
            _window += bytes;
        else
            _open[stream].Window += bytes;
        return new Frame(Frame.WindowUpdate, 0, stream, Number(bytes));
    }

    private async Task ReceiveAsync()
    {
        Frame frame = await NextAsync();
        switch (frame.Type)
        {
            case Frame.Data or Frame.Headers:
                ReceiveAnswer(frame);
                break;
            case Frame.WindowUpdate when frame.Stream == 0:
                _serverWindow += BinaryPrimitives.ReadInt32BigEndian(frame.Payload);
                Assert.InRange(_serverWindow, 0, ServerWindow);
                break;
            case Frame.WindowUpdate:
                _serverWindows[frame.Stream] += BinaryPrimitives.ReadInt32BigEndian(frame.Payload);
                Assert.InRange(_serverWindows[frame.Stream], 0, ServerStreamWindow);
                break;
            case Frame.Settings when (frame.Flags & Frame.Ack) != 0:
                Lowered();
                break;
            default:
                Assert.True(frame.Type is Frame.Settings or Frame.Ping, $"frame type {frame.Type} for stream {frame.Stream}, code {frame.Payload[^1]}");
                break;
        }
    }

    private async Task<Frame> NextAsync()
    {
        try
        {
            return await connection.ReadAsync() ?? throw new InvalidOperationException("the server has closed the connection");
        }
        catch (OperationCanceledException)
        {
            throw new TimeoutException($"the server says nothing; window {_window}, its own {_serverWindow}, open: {string.Join("; ", _open.Values)}");
        }
    }

    private void ReceiveAnswer(Frame frame)
    {
        if (frame.Type == Frame.Data)
            _window -= frame.Payload.Length;
        Assert.True(_window >= 0, "the connection's window is exceeded");
        // Frames of reset streams may still be in flight.
        if (!_open.TryGetValue(frame.Stream, out ModelStream? stream) || stream.IsCut)
            return;
        if (frame.Type == Frame.Data)
            stream.Window -= frame.Payload.Length;
        Assert.True(stream.Window >= 0 || frame.Payload.Length == 0 || frame.Type == Frame.Headers, "a stream's window is exceeded");
        stream.Receive(frame);
        Forget(stream);
    }

    private void Lowered()
    {
        foreach (ModelStream stream in _notLowered)
            stream.Window += _lowered ?? 0;
        _notLowered.Clear();
        _lowered = null;
    }

    private static byte[] Number(int number)
    {
        byte[] bytes = new byte[4];
        BinaryPrimitives.WriteInt32BigEndian(bytes, number);
        return bytes;
    }
}
