using System.Security.Cryptography;
using EtcdNet.Core.Calls;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Runtime;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Bolt;
using Google.Protobuf;
using Serilog;

namespace EtcdNet.Core.Services;

/// <summary>
/// Serves one Maintenance/Snapshot call: generates an etcd database file from a pinned state while sending it, then
/// sends its SHA-256. Compactions wait as long as the client averages <see cref="BytesPerSecondMin"/>. A compaction
/// aborts the transfer to a slower client, so a snapshot is never inconsistent.
/// </summary>
/// <remarks>It takes ownership of <paramref name="state"/>.</remarks>
internal sealed class SnapshotStreamer(
    PinnedState state, IResponseStream<SnapshotResponse> responses, WorkLanes lanes, TimeProvider time, ILogger log)
    : IDisposable
{
    /// <summary>The minimum transfer rate for which compactions wait: 2 Mbit/s.</summary>
    public const int BytesPerSecondMin = 256 << 10;

    // The chunk size, the expected rate and the warning threshold match etcd's.
    private const int ChunkBytes = 32 << 10;
    private const int UsualBytesPerSecond = 100 << 20;
    private static readonly TimeSpan s_warningMin = TimeSpan.FromSeconds(30);

    // The file is generated, hashed and flushed in steps of several chunks, which saves system calls and wake-ups.
    private const int StepBytes = 4 * ChunkBytes;

    // A record takes more than 32 bytes in the file. The margin covers the records that are read ahead of a step.
    private const int StepRecordsMax = StepBytes / 24;

    private readonly BoltFile _file = EtcdDatabase.BackupOf(state);
    private readonly string _storageVersion = EtcdDatabase.RecordedVersion(state);
    private readonly long _started = time.GetTimestamp();
    private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
    private readonly List<SnapshotResponse> _batch = [];
    private ITimer? _watchdog;
    private long _sent;

    /// <summary>Whether the store is so small that scanning its index is not long work.</summary>
    public bool IsSmall { get; init; }

    /// <summary>Sends the database and its checksum.</summary>
    /// <exception cref="OperationCanceledException">The call was cancelled.</exception>
    /// <exception cref="StateMachine.Errors.EtcdException">Compacted: the client was too slow.</exception>
    /// <exception cref="BackendCorruptedException">A record is corrupt.</exception>
    public async Task RunAsync(CancellationToken cancellation)
    {
        await (IsSmall ? lanes.Medium : lanes.Scans).EnterAsync(cancellation);
        while (_file.MeasureNext(StepBytes))
            cancellation.ThrowIfCancellationRequested();
        string size = ByteSize.Text(_file.Size, MidpointRounding.AwayFromZero);
        ILogger sized = log.ForContext("total-bytes", _file.Size);
        sized.ForContext("size", size).ForContext("storage-version", _storageVersion)
            .Information("sending database snapshot to client");
        var usual = TimeSpan.FromSeconds(_file.Size / (double)UsualBytesPerSecond);
        TimeSpan warning = usual > s_warningMin ? usual : s_warningMin;
        _watchdog = time.CreateTimer(static self => ((SnapshotStreamer)self!).Warn(), this, warning, warning);

        await SendFileAsync(cancellation).ConfigureAwait(false);
        byte[] sum = _hash.GetHashAndReset();
        sized.ForContext("checksum-size", sum.Length).Information("sending database sha256 checksum to client");
        await responses.WriteAsync(MessageOf(sum), cancellation).ConfigureAwait(false);
        sized.ForContext("size", size).ForContext("took", time.GetElapsedTime(_started))
            .ForContext("storage-version", _storageVersion)
            .Information("successfully sent database snapshot to client");
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _watchdog?.Dispose();
        _file.Dispose();
        state.Dispose();
        _hash.Dispose();
    }

    private async Task SendFileAsync(CancellationToken cancellation)
    {
        // The file rewinds the history only in the middle of a step, too late to predict the first scan.
        state.History.Rewind();
        while (_sent < _file.Size)
        {
            LongWork lane = state.History.MayScanWithin(StepRecordsMax) ? lanes.Scans : lanes.Medium;
            await lane.YieldAsync(cancellation);
            ReadOnlyMemory<byte> step = _file.WriteNext(StepBytes);
            cancellation.ThrowIfCancellationRequested();
            _hash.AppendData(step.Span);
            _batch.Clear();
            for (int at = 0; at < step.Length; at += ChunkBytes)
            {
                ReadOnlyMemory<byte> chunk = step.Slice(at, Math.Min(ChunkBytes, step.Length - at));
                Interlocked.Add(ref _sent, chunk.Length);
                _batch.Add(MessageOf(chunk));
            }
            await responses.WriteAsync(_batch, cancellation).ConfigureAwait(false);
        }
        _file.ReturnBuffer();
    }

    // The transport has consumed a message when its write completes, so the bytes need not be copied.
    private SnapshotResponse MessageOf(ReadOnlyMemory<byte> blob) => new()
    {
        RemainingBytes = (ulong)(_file.Size - _sent),
        Blob = UnsafeByteOperations.UnsafeWrap(blob),
        Version = _storageVersion,
    };

    private void Warn()
    {
        TimeSpan taking = time.GetElapsedTime(_started);
        log.ForContext("taking", taking).ForContext("bytes", _file.Size)
            .ForContext("size", ByteSize.Text(_file.Size, MidpointRounding.AwayFromZero))
            .Warning("snapshotting taking too long to transfer");
        if (Interlocked.Read(ref _sent) < taking.TotalSeconds * BytesPerSecondMin)
            state.History.Unpin();
    }
}
