using EtcdNet.Memory;

namespace EtcdNet.Transport.Connections;

/// <summary>
/// Fits the transport's buffers to the memory budget at startup. A client fills them without asking, so their size
/// determines how many requests can wait. A large budget leaves them at sizes that do not limit throughput.
/// </summary>
internal sealed class BufferSizes(MemoryBudget? budget)
{
    /// <summary>The memory of a connection with little traffic, without TLS.</summary>
    public const int ConnectionBytes = 40 << 10;

    /// <summary>The memory that TLS adds to a connection, mostly in OpenSSL.</summary>
    public const int TlsBytes = 56 << 10;

    /// <summary>The memory of a stream that Kestrel keeps after its handler has returned.</summary>
    public const int EndedStreamBytes = 8 << 10;

    /// <summary>The memory of an open gRPC call, without its messages.</summary>
    public const int CallBytes = 11 << 10;

    /// <summary>The memory of any other open request, with the first block of its body.</summary>
    public const int HttpRequestBytes = CallBytes + (4 << 10);

    private readonly long _budget = budget?.Bytes ?? long.MaxValue;

    /// <summary>
    /// The most that a client can send on a stream before the handler reads. At least 64 KiB. A request that fits takes
    /// one round trip, and the maximum holds etcd's largest by default.
    /// </summary>
    public int StreamWindow => Scale(1024, 64 << 10, budget is null ? 768 << 10 : 2 << 20);

    /// <summary>
    /// The most that a client can send on all streams of a connection before their handlers read. Kestrel stalls the
    /// connection once half of it is unread, so that half holds as many stream windows as can wait for the budget.
    /// Without a budget nothing waits, and only this window bounds the memory.
    /// </summary>
    public int ConnectionWindow => Math.Max(64 << 20, budget is null ? 0 : 256 * StreamWindow);

    /// <summary>The received bytes at which a connection stops reading from its socket.</summary>
    public int SocketInput => Scale(4096, 16 << 10, budget is null ? 1 << 20 : 256 << 10);

    /// <summary>The unsent bytes at which a write to a connection waits.</summary>
    public int SocketOutput => Scale(4096, 16 << 10, 64 << 10);

    /// <summary>
    /// The unsent bytes that the kernel may hold, which count against a container's limit. Null for its default.
    /// </summary>
    public int? KernelOutput => _budget < 1L << 30 ? Scale(1024, 32 << 10, 1 << 20) : null;

    /// <summary>
    /// The open streams of a connection. The budget rejects calls before this limit, which bounds the rejections that a
    /// client leaves unread.
    /// </summary>
    public int Streams => Scale(14 << 10, 100, int.MaxValue);

    private int Scale(int divisor, int min, int max) => (int)Math.Clamp(_budget / divisor, min, max);
}
