using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace EtcdNet.Grpc.Transport.Kestrel;

/// <summary>
/// Counts the large header blocks that Kestrel has received but not passed to the application, where the
/// <see cref="HeaderBudget"/> takes over. Trailers and the requests that Kestrel rejects never get there, so they count
/// until the connection closes.
/// </summary>
internal sealed class HeaderBacklog(ConnectionState connection, Action<string>? limitReached)
{
    private const int BytesMax = 1 << 20;

    /// <summary>Kestrel's decoder keeps three buffers, which grow to the longest string that it has seen.</summary>
    private const int DecoderBuffers = 3;

    private readonly HeaderSizes _sizes = new();
    private readonly Lock _gate = new();
    private Dictionary<int, int>? _requests;
    private TaskCompletionSource? _changed;
    private volatile int _bytes;
    private long _longestString = HeaderBudget.BytesPerRequest;
    private int _blockBytes;
    private int _lastStream;
    private bool _isRequest;
    private volatile bool _wasLarge;

    /// <summary>Whether the next header block must wait.</summary>
    public bool IsFull => _bytes > BytesMax;

    private bool IsLarge => _bytes > BytesMax / 4;

    /// <summary>Counts a HEADERS or CONTINUATION frame before Kestrel reads it.</summary>
    public void Add(FramePrefix frame, ReadOnlySpan<byte> fragment)
    {
        if (frame.Type == FramePrefix.Headers)
        {
            (_blockBytes, _isRequest) = (0, frame.Stream > _lastStream);
            _lastStream = Math.Max(frame.Stream, _lastStream);
        }
        int counted = Math.Max(_blockBytes, HeaderBudget.BytesPerRequest);
        // Kestrel decodes up to twice its limit, so that it can respond with status 431.
        _blockBytes = (int)Math.Min(_blockBytes + _sizes.Add(fragment), 2 * KestrelLimits.HeaderBytesMax);
        int added = _blockBytes - counted;
        if (added <= 0)
            return;
        long longest = Math.Clamp(_sizes.LongestString, _longestString, KestrelLimits.HeaderBytesMax);
        connection.Account.AddBuffered((sizeof(char) * added) + (DecoderBuffers * (longest - _longestString)));
        _longestString = longest;
        lock (_gate)
        {
            _bytes += added;
            if (_isRequest)
                (_requests ??= [])[_lastStream] = _blockBytes - HeaderBudget.BytesPerRequest;
        }
    }

    /// <summary>Stops counting the headers of a request that has reached the application.</summary>
    public void Remove(IFeatureCollection request)
    {
        if (_bytes == 0)
            return;
        int bytes = 0;
        lock (_gate)
        {
            _requests?.Remove(request.Get<IHttp2StreamIdFeature>()!.StreamId, out bytes);
            _bytes -= bytes;
            _wasLarge &= IsLarge;
            if (!IsFull)
                _changed?.TrySetResult();
        }
        connection.Account.AddBuffered(-sizeof(char) * bytes);
    }

    /// <summary>
    /// Asks the client for a new connection before blocks that never leave can fill the backlog. Call it at Kestrel's
    /// heartbeat, once per second.
    /// </summary>
    public void DrainIfStuck()
    {
        bool isLarge = IsLarge;
        if (isLarge && _wasLarge && !connection.IsDraining)
        {
            limitReached?.Invoke("the headers of rejected requests or the trailers are too large");
            try
            {
                connection.Drain();
            }
            catch (ObjectDisposedException)
            {
                // The connection has just closed.
            }
        }
        _wasLarge = isLarge;
    }

    /// <summary>Completes when the backlog is no longer full.</summary>
    public Task WaitForRoomAsync()
    {
        lock (_gate)
        {
            _changed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            return IsFull ? _changed.Task : Task.CompletedTask;
        }
    }
}
