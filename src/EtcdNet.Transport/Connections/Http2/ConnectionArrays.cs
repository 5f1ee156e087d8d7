using EtcdNet.Memory;

namespace EtcdNet.Transport.Connections.Http2;

/// <summary>Rents the arrays of one connection from the shared pool, and reports the memory that it holds.</summary>
/// <param name="buffered">Receives each change in bytes; null if they are not counted.</param>
internal readonly struct ConnectionArrays(Action<long>? buffered)
{
    public byte[] Rent(int bytes)
    {
        byte[] array = BoundedArrayPool.Instance.Rent(bytes);
        Count(array.Length);
        return array;
    }

    public void Return(byte[] array)
    {
        BoundedArrayPool.Instance.Return(array);
        Count(-array.Length);
    }

    /// <summary>Reports memory that does not come from the pool.</summary>
    public void Count(long bytes)
    {
        if (bytes != 0)
            buffered?.Invoke(bytes);
    }
}
