using Google.Protobuf;
using Google.Protobuf.Collections;

namespace EtcdNet.Protocol.Wire;

/// <summary>Iterates over repeated fields without allocating an enumerator.</summary>
public static class RepeatedFields
{
    /// <summary>Returns the items as a span, which is valid until the field is modified.</summary>
    public static ReadOnlySpan<T> AsSpan<T>(this RepeatedField<T> field) => UnsafeCollectionOperations.AsSpan(field);
}
