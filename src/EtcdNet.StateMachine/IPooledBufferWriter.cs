using System.Buffers;

namespace EtcdNet.StateMachine;

/// <summary>
/// A buffer writer that can take ownership of an array from <see cref="ArrayPool{T}.Shared"/> instead of copying it.
/// </summary>
public interface IPooledBufferWriter : IBufferWriter<byte>
{
    /// <summary>Appends the first <c>count</c> bytes of a rented array and takes ownership of the array.</summary>
    void Append(byte[] rented, int count);
}
