using System.Buffers;
using EtcdNet.Core.Calls;
using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Mvcc;
using Google.Protobuf;

namespace EtcdNet.Core.Services;

/// <summary>
/// Encodes a large range response in two passes: the first computes the size and the second sends. The first pass
/// buffers responses up to 2 MiB, which covers any single value. For responses that are larger, or projected to be, it
/// takes the sizes from the index, which knows the size of all but large records. The state is pinned, so both passes
/// see the same data. If a client takes longer than <see cref="PinLimit"/>, a compaction of its revision may abort the
/// call.
/// </summary>
internal sealed class EncodedRangeResponse : IEncodedResponse
{
    /// <summary>How long one response can delay a compaction.</summary>
    public static readonly TimeSpan PinLimit = TimeSpan.FromSeconds(60);

    private const int PieceBytes = 32 << 10;
    private const int BufferedChunkBytes = 64 << 10;
    private const int PairsPerMeasure = 1024;
    private const int SendingBytes = 96 << 10;
    private const long KeptBytesMax = 2 << 20;

    private readonly PinnedRange _range;
    private readonly ReadLanes _lanes;
    private readonly ITimer _pinTimer;
    private readonly byte[] _head;
    private readonly byte[] _tail;
    private readonly PooledChunks _kept = new();
    private bool _isKept = true;
    private long _pairBytes;
    private long _written;
    private bool _headWritten;
    private bool _tailWritten;

    /// <param name="range">The range to send. This object disposes it.</param>
    /// <param name="header">The response header.</param>
    /// <param name="time">The clock for the pin limit.</param>
    /// <param name="lanes">Chooses the threads that read.</param>
    public EncodedRangeResponse(PinnedRange range, ResponseHeader header, TimeProvider time, ReadLanes lanes)
    {
        (_range, _lanes) = (range, lanes);
        // The header precedes the pairs, and More and Count follow them, so that the fields are in field number order,
        // as in a normally serialized message.
        _head = new RangeResponse { Header = header }.ToByteArray();
        _tail = new RangeResponse { More = range.More, Count = range.Count }.ToByteArray();
        _pinTimer = time.CreateTimer(static state => ((PinnedRange)state!).Unpin(), range, PinLimit, Timeout.InfiniteTimeSpan);
    }

    /// <inheritdoc/>
    public long Size => _head.Length + _pairBytes + _tail.Length;

    /// <summary>Returns the memory to reserve for the first pass.</summary>
    public static long BytesToMeasure(long recordBytesMax) => SendingBytes + Math.Max(KeptBytesMax, recordBytesMax);

    /// <summary>
    /// Adds the size of the next few key-value pairs to the response size (the first pass). Returns false when all
    /// pairs have been measured.
    /// </summary>
    /// <param name="memory">The call's reservation, to which spare memory may be added.</param>
    public bool MeasureNext(MemoryReservation memory)
    {
        using ReadLanes.Reading reading = _lanes.Begin();
        long bytes = _isKept ? _range.ReadNext(_kept, int.MaxValue, PieceBytes) : _range.MeasureNext(PairsPerMeasure);
        _pairBytes += bytes;
        // Stop buffering early if the first pairs show that the response will be too large.
        if (_isKept && (_kept.Length > KeptBytesMax || _pairBytes * _range.Pairs > KeptBytesMax * Math.Max(_range.PairsRead, 1)))
        {
            _isKept = false;
            _kept.Dispose();
            _range.KeepVersions(memory);
        }
        return bytes > 0;
    }

    /// <summary>
    /// Ends the first pass, which computes the size, and starts the second, which sends the response.
    /// </summary>
    /// <param name="memory">The call's reservation, which is reduced to what the second pass needs.</param>
    /// <param name="reserved">The result of <see cref="BytesToMeasure"/>.</param>
    public void Measured(MemoryReservation memory, long reserved)
    {
        long needed = SendingBytes + ResponseMemory.OfRecord(_range.LargestPair);
        memory.Charge(needed - reserved);
        memory.IsPacedByClient = true;
        // Keeping the first pass saves time, but a slow client would hold that memory for long.
        _isKept = _isKept && (_kept.Capacity <= needed || memory.TryReserveSpare(_kept.Capacity - needed));
        if (_isKept)
        {
            _range.Unpin();
            return;
        }
        _kept.Dispose();
        _range.Rewind();
    }

    /// <inheritdoc/>
    public LongWork.Turn PrepareNextAsync(CallContext call) =>
        _isKept ? default : _lanes.YieldAsync(_range.NextStepCost, call);

    /// <inheritdoc/>
    public bool WriteNext(IBufferWriter<byte> destination)
    {
        if (!_headWritten)
        {
            _headWritten = true;
            destination.Write(_head);
            _written = _head.Length;
            return true;
        }
        if (WritePairs(destination))
            return true;
        if (_tailWritten)
            return false;
        if (_written != Size - _tail.Length)
        {
            throw new InvalidOperationException(
                $"the range was measured as {Size - _tail.Length} bytes but encoded as {_written}");
        }
        _tailWritten = true;
        destination.Write(_tail);
        return true;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _pinTimer.Dispose();
        _range.Dispose();
        _kept.Dispose();
    }

    private bool WritePairs(IBufferWriter<byte> destination)
    {
        long bytes = _kept.CopyNext(destination, BufferedChunkBytes);
        if (bytes == 0 && !_isKept)
            bytes = ReadPairs(destination);
        _written += bytes;
        return bytes > 0;
    }

    private long ReadPairs(IBufferWriter<byte> destination)
    {
        using ReadLanes.Reading reading = _lanes.Begin();
        if (_range.LargestPair < BufferedChunkBytes)
            return _range.ReadNext(destination, int.MaxValue, PieceBytes);
        // The transport receives a large record in chunks, so that it does not hold a second copy.
        _kept.Clear();
        _range.ReadNext(_kept, int.MaxValue, PieceBytes);
        return _kept.CopyNext(destination, BufferedChunkBytes);
    }
}
