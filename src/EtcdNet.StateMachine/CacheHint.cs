using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics.X86;

namespace EtcdNet.StateMachine;

/// <summary>Has the processor fetch memory that is about to be used. Only a hint: nothing is read, and any address is harmless.</summary>
public static class CacheHint
{
    /// <summary>What is fetched at once.</summary>
    public const int LineBytes = 64;

    /// <summary>Asks for the line at an offset in an object.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static unsafe void Fetch(object? owner, nint offset)
    {
        if (Sse.IsSupported)
            Sse.Prefetch0((byte*)Unsafe.As<object?, nint>(ref owner) + offset);
    }

    /// <summary>Asks for the first two lines of an object, which is all of a small one.</summary>
    public static void Fetch(object? owner)
    {
        Fetch(owner, 0);
        Fetch(owner, LineBytes);
    }

    /// <summary>Asks for the first bytes.</summary>
    public static unsafe void Fetch(ReadOnlySpan<byte> bytes, int bytesMax)
    {
        if (!Sse.IsSupported)
            return;
        fixed (byte* first = bytes)
        {
            for (int at = 0, end = Math.Min(bytes.Length, bytesMax); at < end; at += LineBytes)
                Sse.Prefetch0(first + at);
        }
    }
}
