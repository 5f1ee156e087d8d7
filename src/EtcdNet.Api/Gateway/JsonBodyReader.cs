using EtcdNet.Api.Http;
using EtcdNet.Memory;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace EtcdNet.Api.Gateway;

/// <summary>
/// Reads consecutive JSON objects from a body as they arrive. Data after the last requested value is not parsed. Not
/// thread-safe.
/// </summary>
internal sealed class JsonBodyReader(RequestBody body)
{
    // Even an empty object becomes a message here, and again in the handler.
    private const int ObjectBytes = 256;

    // This many objects are accepted however small the budget is.
    private const int ObjectLimitMin = 16 << 10;

    /// <summary>
    /// Reads and parses the next value, or returns null at the end of the body. The caller must release the body's
    /// reservation when the message is no longer in use.
    /// </summary>
    /// <exception cref="GatewayRequestException">The value is malformed or does not match the type.</exception>
    /// <exception cref="GatewayBodyTooLargeException">The value exceeds a limit.</exception>
    /// <exception cref="MemoryBudgetException">The budget has no room.</exception>
    public async ValueTask<IMessage?> ReadMessageAsync(MessageDescriptor type, CancellationToken cancellation)
    {
        var framer = new JsonObjectFramer();
        int length;
        while ((length = framer.Scan(body.Buffered.Span)) == 0 && !body.HasEnded)
        {
            if (!await body.TryReadMoreAsync(cancellation).ConfigureAwait(false))
                throw new GatewayBodyTooLargeException(body.BytesMax, "bytes");
        }
        long objectsMax = Math.Max(ObjectLimitMin, body.Memory.Account.Budget.DataBytes / ObjectBytes);
        if (framer.Objects > objectsMax)
            throw new GatewayBodyTooLargeException(objectsMax, "objects");
        // The rest of the body is either whitespace, or an incomplete object whose error the parser reports.
        if (length == 0)
            length = body.Buffered.Length;
        await body.EndMessageAsync(length, (long)framer.Objects * ObjectBytes, cancellation).ConfigureAwait(false);
        // A string takes two bytes per character.
        IMessage? message = framer.Objects == 0 ? null : LargeObjects.Create(
            2L * length, (json: body.Buffered[..length], type),
            static state => JsonMessageParser.Parse(state.json.Span, state.type));
        body.Consume(length);
        return message;
    }
}
