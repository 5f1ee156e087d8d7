namespace EtcdNet.Runtime;

/// <summary>The base of streams that cannot seek. A subclass overrides the reads and writes that it supports.</summary>
/// <param name="access">The directions that the subclass supports.</param>
public abstract class SequentialStream(FileAccess access) : Stream
{
    public sealed override bool CanRead => (access & FileAccess.Read) != 0;

    public sealed override bool CanWrite => (access & FileAccess.Write) != 0;

    public sealed override bool CanSeek => false;

    public sealed override long Length => throw new NotSupportedException();

    public sealed override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    public sealed override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public sealed override void SetLength(long value) => throw new NotSupportedException();

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Flush()
    {
        // A subclass that buffers its writes overrides this.
    }
}
