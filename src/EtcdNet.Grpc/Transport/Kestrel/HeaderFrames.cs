using System.Buffers;
using System.Runtime.InteropServices;

namespace EtcdNet.Grpc.Transport.Kestrel;

/// <summary>Reads and rewrites a header block that is spread over frames and buffers.</summary>
internal static class HeaderFrames
{
    private const int PrioritySize = 5;

    /// <param name="frames">A complete HEADERS frame and its CONTINUATION frames, not yet read by Kestrel.</param>
    public static void RewriteAuthority(in ReadOnlySequence<byte> frames)
    {
        if (frames.IsSingleSegment && FramePrefix.Size + FramePrefix.Read(frames.FirstSpan).Length == frames.Length)
        {
            AuthorityRewriter.Rewrite(Fragment(Writable(frames.First)));
            return;
        }
        byte[] copy = frames.ToArray();
        byte[] block = new byte[copy.Length];
        int length = CopyFragments(copy, block, toBlock: true);
        if (!AuthorityRewriter.Rewrite(block.AsSpan(0, length)))
            return;
        CopyFragments(copy, block, toBlock: false);
        int offset = 0;
        foreach (ReadOnlyMemory<byte> segment in frames)
        {
            copy.AsSpan(offset, segment.Length).CopyTo(Writable(segment));
            offset += segment.Length;
        }
    }

    /// <summary>Returns the part of a header block that one complete frame carries.</summary>
    public static ReadOnlySpan<byte> FragmentOf(in ReadOnlySequence<byte> frame) =>
        Fragment(frame.IsSingleSegment ? Writable(frame.First) : frame.ToArray());

    private static int CopyFragments(Span<byte> frames, Span<byte> block, bool toBlock)
    {
        int length = 0;
        for (; !frames.IsEmpty; frames = frames[(FramePrefix.Size + FramePrefix.Read(frames).Length)..])
        {
            Span<byte> fragment = Fragment(frames);
            if (toBlock)
                fragment.CopyTo(block[length..]);
            else
                block.Slice(length, fragment.Length).CopyTo(fragment);
            length += fragment.Length;
        }
        return length;
    }

    /// <summary>The part of the block that the first frame carries. Empty if the frame is malformed.</summary>
    private static Span<byte> Fragment(Span<byte> frames)
    {
        FramePrefix frame = FramePrefix.Read(frames);
        Span<byte> payload = frames.Slice(FramePrefix.Size, frame.Length);
        if (frame.Type != FramePrefix.Headers || payload.IsEmpty)
            return payload;
        int padding = frame.Has(FramePrefix.Padded) ? payload[0] : 0;
        int start = (frame.Has(FramePrefix.Padded) ? 1 : 0) + (frame.Has(FramePrefix.Priority) ? PrioritySize : 0);
        return start + padding <= payload.Length ? payload[start..^padding] : default;
    }

    /// <summary>
    /// Returns a writable view of a pipe's buffer. This is safe because the reader owns the buffer until it calls
    /// <c>AdvanceTo</c>.
    /// </summary>
    private static Span<byte> Writable(ReadOnlyMemory<byte> memory) => MemoryMarshal.AsMemory(memory).Span;
}
