using System.Buffers;

namespace EtcdNet.Transport.Connections.Http2;

/// <summary>Collects a header block that arrives in several frames, and limits its size and its duration.</summary>
internal sealed class HeaderBlockBuffer(TimeProvider clock, ConnectionArrays arrays)
{
    /// <summary>The reason for closing a connection whose block <see cref="IsOverdue"/>.</summary>
    public const string TimedOut = "a header block was not finished in time";

    /// <summary>The time within which a client must finish a header block that it has started.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    /// <summary>
    /// The limit on the total size of a header block's frames. It is more than twice the separate limit on the decoded
    /// fields, so that a request that exceeds that limit usually fails alone.
    /// </summary>
    private const int BytesMax = 576 << 10;

    private const long NotStarted = long.MinValue;

    private ArrayBufferWriter<byte>? _fragments;
    private int _frameBytes;
    private long _startedAt = NotStarted;

    /// <summary>Whether the next frame must be a CONTINUATION.</summary>
    public bool IsOpen => _fragments is not null;

    /// <summary>The HEADERS frame that started the block.</summary>
    public FrameHeader First { get; private set; }

    /// <summary>Whether the current block has timed out. Thread-safe.</summary>
    public bool IsOverdue =>
        Volatile.Read(ref _startedAt) is var start and not NotStarted && clock.GetElapsedTime(start) >= Timeout;

    /// <summary>Checks that a frame continues the open block, or else that it is not a CONTINUATION.</summary>
    /// <exception cref="Http2ConnectionException">It does not.</exception>
    public void CheckPosition(in FrameHeader header)
    {
        bool isContinuation = header.Type == FrameType.Continuation;
        if (IsOpen && (!isContinuation || header.Stream != First.Stream))
            throw new Http2ConnectionException(Http2Error.Protocol, "a header block is interrupted");
        if (!IsOpen && isContinuation)
            throw new Http2ConnectionException(Http2Error.Protocol, "a CONTINUATION frame without a header block");
    }

    /// <summary>Starts the timeout, unless it is running.</summary>
    public void StartTimeout()
    {
        if (_startedAt == NotStarted)
            Volatile.Write(ref _startedAt, clock.GetTimestamp());
    }

    public void StopTimeout() => Volatile.Write(ref _startedAt, NotStarted);

    /// <summary>Adds the fragment of a HEADERS or CONTINUATION frame.</summary>
    /// <exception cref="Http2ConnectionException">The block is too large.</exception>
    public void Add(in FrameHeader header, ReadOnlySpan<byte> fragment)
    {
        if (_fragments is null)
            (_fragments, First, _frameBytes) = (new ArrayBufferWriter<byte>(), header, 0);
        // Count the frame header too, so that an endless series of empty frames also reaches the limit.
        _frameBytes += FrameHeader.Size + header.Length;
        if (_frameBytes > BytesMax)
            throw new Http2ConnectionException(Http2Error.EnhanceYourCalm, "a header block is too large");
        int before = _fragments.Capacity;
        _fragments.Write(fragment);
        arrays.Count(_fragments.Capacity - before);
    }

    /// <summary>Closes the block and returns its bytes.</summary>
    public ReadOnlySpan<byte> Take()
    {
        ReadOnlySpan<byte> block = _fragments!.WrittenSpan;
        arrays.Count(-_fragments.Capacity);
        _fragments = null;
        return block;
    }
}
