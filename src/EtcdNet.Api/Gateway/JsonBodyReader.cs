using EtcdNet.Api.Http;
using EtcdNet.Memory;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace EtcdNet.Api.Gateway;

/// <summary>
/// Reads consecutive JSON values from a body as they arrive. Data after the last requested value is not parsed. Not
/// thread-safe.
/// </summary>
internal sealed class JsonBodyReader(RequestBody body)
{
    // Even an empty object becomes a message here, and again in the handler.
    private const int ObjectBytes = 256;

    // This many objects are accepted however small the budget is.
    private const int ObjectLimitMin = 16 << 10;

    private readonly JsonScanner _scanner = new();
    private int _valueBytes;

    /// <summary>
    /// Reads and parses the next value, or returns null at the end of the body. The caller must release the body's
    /// reservation when the message is no longer in use.
    /// </summary>
    /// <exception cref="GatewayRequestException">The value is malformed or does not match the type.</exception>
    /// <exception cref="GatewayBodyTooLargeException">The value exceeds a limit.</exception>
    /// <exception cref="MemoryBudgetException">The budget has no room.</exception>
    public async ValueTask<IMessage?> ReadMessageAsync(MessageDescriptor type, CancellationToken cancellation)
    {
        ReadOnlyMemory<byte> json = await ReadAsync(cancellation).ConfigureAwait(false);
        long objectsMax = Math.Max(ObjectLimitMin, body.Memory.Account.Budget.DataBytes / ObjectBytes);
        if (_scanner.Objects > objectsMax)
            throw new GatewayBodyTooLargeException(objectsMax, "objects");
        await body.EndMessageAsync(_valueBytes, _scanner.Objects * ObjectBytes, cancellation).ConfigureAwait(false);
        // A string takes two bytes per character.
        IMessage? message = json.IsEmpty ? null : LargeObjects.Create(
            2L * json.Length, (json, type), static state => JsonMessageParser.Parse(state.json.Span, state.type));
        DropValue();
        return message;
    }

    /// <summary>
    /// Returns the next value without leading whitespace, or empty at the end of the body. The memory is valid until
    /// the next call.
    /// </summary>
    public async ValueTask<ReadOnlyMemory<byte>> ReadAsync(CancellationToken cancellation)
    {
        DropValue();
        _scanner.Reset();
        int scanned = 0;
        while (true)
        {
            int length = _scanner.Scan(body.Buffered.Span[scanned..]);
            if (length >= 0)
                return Take(scanned + length);
            scanned = body.Buffered.Length;
            if (body.HasEnded)
                break;
            if (!await body.TryReadMoreAsync(cancellation).ConfigureAwait(false))
                throw new GatewayBodyTooLargeException(body.BytesMax, "bytes");
        }
        return _scanner.AtStart || _scanner.EndsHere()
            ? Take(scanned)
            : throw new GatewayRequestException("unexpected EOF");
    }

    private ReadOnlyMemory<byte> Take(int bytes)
    {
        _valueBytes = bytes;
        return body.Buffered[..bytes].TrimStart(" \t\r\n"u8);
    }

    private void DropValue()
    {
        body.Consume(_valueBytes);
        _valueBytes = 0;
    }
}
