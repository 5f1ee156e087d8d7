using EtcdNet.Runtime;

namespace EtcdNet.Operations.Backups;

/// <summary>Reads a file of a destination as a stream. Only commands may use the blocking methods.</summary>
internal sealed class ChunkStream(IBackupTarget target, string name, CancellationToken cancellation)
    : SequentialStream(FileAccess.Read)
{
    private IAsyncEnumerator<ReadOnlyMemory<byte>>? _chunks =
        target.ReadAsync(name, cancellation).GetAsyncEnumerator(cancellation);

    private ReadOnlyMemory<byte> _rest;

    /// <summary>The number of bytes read so far.</summary>
    public long Bytes { get; private set; }

    /// <summary>The last four bytes read, as a little-endian number.</summary>
    public uint LastWord { get; private set; }

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        await FillAsync().ConfigureAwait(false);
        return Take(buffer.Span);
    }

    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    public override int Read(Span<byte> buffer)
    {
        FillAsync().GetAwaiter().GetResult();
        return Take(buffer);
    }

    public override async ValueTask DisposeAsync()
    {
        await CloseAsync().ConfigureAwait(false);
        await base.DisposeAsync().ConfigureAwait(false);
    }

    protected override void Dispose(bool disposing)
    {
        if (disposing)
            CloseAsync().GetAwaiter().GetResult();
        base.Dispose(disposing);
    }

    private async Task FillAsync()
    {
        while (_rest.IsEmpty && _chunks is { } chunks && await chunks.MoveNextAsync().ConfigureAwait(false))
            _rest = chunks.Current;
    }

    private int Take(Span<byte> buffer)
    {
        int count = Math.Min(buffer.Length, _rest.Length);
        _rest.Span[..count].CopyTo(buffer);
        _rest = _rest[count..];
        Bytes += count;
        foreach (byte value in buffer[Math.Max(0, count - sizeof(uint))..count])
            LastWord = (LastWord >> 8) | ((uint)value << 24);
        return count;
    }

    private async Task CloseAsync()
    {
        if (_chunks is not { } chunks)
            return;
        _chunks = null;
        await chunks.DisposeAsync().ConfigureAwait(false);
    }
}
