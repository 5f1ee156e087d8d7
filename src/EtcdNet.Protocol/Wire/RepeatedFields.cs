using Google.Protobuf;
using Google.Protobuf.Collections;

namespace EtcdNet.Protocol.Wire;

/// <summary>Goes through repeated fields without their enumerator, which is an object on the heap.</summary>
public static class RepeatedFields
{
    /// <summary>The items, for as long as the field is not changed.</summary>
    public static ReadOnlySpan<T> AsSpan<T>(this RepeatedField<T> field) => UnsafeCollectionOperations.AsSpan(field);
}
