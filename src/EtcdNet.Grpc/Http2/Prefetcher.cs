using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics.X86;

namespace EtcdNet.Grpc.Http2;

/// <summary>
/// Among many requests, or beside other busy programs, a connection and its streams have left the processor's cache when their turn comes, and a request would wait
/// for some forty small objects one after the other. Those that a constructor made lie behind their owner, and the garbage collector keeps that order,
/// so they can be asked for at once.
/// </summary>
internal static class Prefetcher
{
    private const int LineBytes = 64;

    /// <summary>About what the parts of a connection take that each request needs.</summary>
    public const int ConnectionBytes = 2 << 10;

    /// <summary>The same of a stream.</summary>
    public const int StreamBytes = 1280;

    /// <summary>Only a hint: nothing is read, and any address is harmless.</summary>
    public static unsafe void FetchWithParts(object owner, int bytes)
    {
        if (!Sse.IsSupported)
            return;
        byte* start = (byte*)Unsafe.As<object, nint>(ref owner);
        for (int at = 0; at < bytes; at += LineBytes)
            Sse.Prefetch1(start + at);
    }
}
