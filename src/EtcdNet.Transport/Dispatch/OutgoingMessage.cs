using System.Buffers;
using Google.Protobuf;
using Grpc.Core;

namespace EtcdNet.Transport.Dispatch;

/// <summary>
/// What a stream passes to the marshaller of Grpc.AspNetCore: a message object, or the size of a message whose bytes
/// the handler supplies. One instance is reused for all messages of a call.
/// </summary>
internal sealed class OutgoingMessage
{
    public static readonly Marshaller<OutgoingMessage> Marshaller =
        new(static (message, context) => message.Serialize(context), static _ => throw new NotSupportedException());

    /// <summary>
    /// The message to serialize, or null if the handler writes the bytes to <see cref="Destination"/> itself.
    /// </summary>
    public IMessage? Message { get; set; }

    public int Size { get; set; }

    /// <summary>
    /// Where the marshaller writes. For an uncompressed message of known size this is the response body, so the bytes
    /// can follow later, with flushes in between.
    /// </summary>
    public IBufferWriter<byte>? Destination { get; private set; }

    private void Serialize(SerializationContext context)
    {
        context.SetPayloadLength(Size);
        Destination = context.GetBufferWriter();
        Message?.WriteTo(Destination);
        Message = null;
        context.Complete();
    }
}
