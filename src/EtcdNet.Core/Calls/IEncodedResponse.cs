using System.Buffers;
using EtcdNet.Runtime;

namespace EtcdNet.Core.Calls;

/// <summary>
/// A unary response of known size that is encoded while it is sent, instead of being held in memory. The transport
/// writes it chunk by chunk, waits while the flow-control window is closed, and must always dispose it.
/// </summary>
public interface IEncodedResponse : IDisposable
{
    /// <summary>The size of the serialized message, in bytes.</summary>
    long Size { get; }

    /// <summary>Moves to the thread for the next chunk. It may clear <c>IsPacedByClient</c> for the wait.</summary>
    LongWork.Turn PrepareNextAsync(CallContext call);

    /// <summary>
    /// Appends the next chunk of a few tens of kilobytes. Returns false when the message is complete.
    /// </summary>
    /// <exception cref="Exception">
    /// The rest cannot be encoded. The call must be aborted, because part of the message was sent.
    /// </exception>
    bool WriteNext(IBufferWriter<byte> destination);
}
