using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.StateMachine.V2;

/// <summary>Upper bounds of the size of nodes and events in snapshot JSON, whether EtcdNet or etcd writes it.</summary>
public static class JsonSize
{
    // The maximum bytes that a node's property names, punctuation, numbers and timestamp take in JSON.
    private const int NodeOverhead = 200;
    private const int EventOverhead = 80;
    private const int EscapeLength = 6;
    private const int Block = 16;

    internal static long Of(StoreNode node) => NodeOverhead + Of(node.Name) + Of(node.Path) + Of(node.Value);

    /// <summary>
    /// Returns an upper bound on an event's size in JSON. Null stands for a write to the membership data.
    /// </summary>
    public static long Of(V2Event? change) =>
        EventOverhead + (change is null ? NodeOverhead : Of(change.Node) + Of(change.PrevNode));

    /// <summary>Returns an upper bound on the size of a string's contents in JSON.</summary>
    public static long Of(string text)
    {
        ReadOnlySpan<ushort> rest = MemoryMarshal.Cast<char, ushort>(text.AsSpan());
        long escapes = 0;
        for (; rest.Length >= Block; rest = rest[Block..])
            escapes += CountEscapes(rest);
        Span<ushort> last = stackalloc ushort[Block];
        last.Fill(' ');
        rest.CopyTo(last);
        return text.Length + ((EscapeLength - 1) * (escapes + CountEscapes(last)));
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int CountEscapes(ReadOnlySpan<ushort> text)
    {
        Vector128<byte> block =
            Vector128.NarrowWithSaturation(Vector128.Create(text), Vector128.Create(text[(Block / 2)..]));
        Vector128<byte> escaped = Vector128.LessThan(block, All(' ')) | Vector128.GreaterThan(block, All('~'))
            | Is(block, '"') | Is(block, '\\') | Is(block, '<') | Is(block, '>')
            | Is(block, '&') | Is(block, '\'') | Is(block, '+') | Is(block, '`');
        return BitOperations.PopCount(escaped.ExtractMostSignificantBits());

        static Vector128<byte> All(char c) => Vector128.Create((byte)c);

        static Vector128<byte> Is(Vector128<byte> block, char c) => Vector128.Equals(block, All(c));
    }

    private static long Of(V2Node? node) => node is null ? 0 : NodeOverhead + Of(node.Key) + Of(node.Value);
}
