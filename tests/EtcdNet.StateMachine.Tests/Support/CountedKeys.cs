using System.Buffers;
using System.Text;
using Google.Protobuf;

namespace EtcdNet.StateMachine.Tests.Support;

/// <summary>Creates keys that count how often their bytes are read, as in a comparison. Not thread-safe.</summary>
internal sealed class CountedKeys
{
    private long _reads;

    public ByteString New(string key) =>
        UnsafeByteOperations.UnsafeWrap(new Key(this, Encoding.Latin1.GetBytes(key)).Memory);

    /// <summary>Returns how often an action reads the keys. Reads of a copy are not counted.</summary>
    public long ReadsOf(Action work)
    {
        _reads = 0;
        work();
        return _reads;
    }

    private sealed class Key(CountedKeys owner, byte[] bytes) : MemoryManager<byte>
    {
        public override Span<byte> GetSpan()
        {
            owner._reads++;
            return bytes;
        }

        public override MemoryHandle Pin(int elementIndex = 0) => throw new NotSupportedException();

        public override void Unpin() => throw new NotSupportedException();

        protected override void Dispose(bool disposing)
        {
            // The array needs no cleanup.
        }
    }
}
