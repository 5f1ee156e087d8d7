using System.Buffers;
using EtcdNet.Core.Consensus.Entries;
using EtcdNet.Raft;

namespace EtcdNet.Peer.Wire;

/// <summary>
/// Writes etcd's "msgappv2" encoding. For consecutive appends in one term it writes only the entries and the commit
/// index, because both ends know the term and index of the last entry.
/// </summary>
/// <remarks>
/// The first byte is the type. 0 is a link heartbeat. 1 is followed by the number of entries, each entry with its
/// length, and the commit index. 2 is followed by a length and a full raftpb.Message. Numbers are 8 bytes, big-endian.
/// </remarks>
internal sealed class AppendEncoder(WireEncoding form) : StreamEncoder
{
    private EntryId _last;

    public override long Write(IBufferWriter<byte> output, Message message)
    {
        if (LinkHeartbeat.Is(message))
            return output.WriteByte(AppendForm.LinkHeartbeat);
        if (AppendForm.Follows(message, _last))
            return WriteEntries(output, message);
        _last = AppendForm.LastOf(message);
        return output.WriteByte(AppendForm.Whole) + output.WriteBlock(MessageCodec.ToProtobuf(message, form));
    }

    private long WriteEntries(IBufferWriter<byte> output, Message message)
    {
        var entries = EntrySlice.From(message.Entries);
        var written = output.WriteByte(AppendForm.Entries) + output.WriteUInt64((ulong)entries.Count);
        foreach (ref readonly var entry in entries.Span)
            written += output.WriteBlock(MessageCodec.ToProtobuf(entry));
        _last = _last with { Index = _last.Index + (ulong)entries.Count };
        return written + output.WriteUInt64(message.Commit);
    }
}

/// <summary>Reads the encoding of <see cref="AppendEncoder"/>.</summary>
/// <param name="reader">The stream.</param>
/// <param name="from">The sender's ID, which the short form omits.</param>
/// <param name="to">The receiver's ID, which the short form omits.</param>
internal sealed class AppendDecoder(PeerFrameReader reader, ulong from, ulong to) : StreamDecoder(reader)
{
    private readonly EntryArena _memory = new();
    private EntryId _last;

    public override async ValueTask<Message> ReadAsync(CancellationToken cancellation)
    {
        switch (await Reader.ReadByteAsync(cancellation).ConfigureAwait(false))
        {
            case AppendForm.LinkHeartbeat:
                return LinkHeartbeat.Message;
            case AppendForm.Entries:
                return await EntriesAsync(cancellation).ConfigureAwait(false);
            case AppendForm.Whole:
                var message = MessageCodec.Read(await Reader.ReadBlockAsync(cancellation).ConfigureAwait(false));
                _last = AppendForm.LastOf(message);
                return message;
            case var other:
                throw new InvalidDataException($"message type {other} in a stream of appends");
        }
    }

    private async ValueTask<Message> EntriesAsync(CancellationToken cancellation)
    {
        var count = await Reader.ReadUInt64Async(cancellation).ConfigureAwait(false);
        var entries = new Entry[Math.Min(count, 1024)];
        ulong bytes = 0;
        for (ulong i = 0; i < count; i++)
        {
            // Grow the array as entries arrive, so that a false count cannot force a large allocation.
            if (i == (ulong)entries.Length)
                Array.Resize(ref entries, (int)Math.Min(count, 2 * i));
            if (!Reader.TryReadBlock(_memory, out var block))
                block = await Reader.ReadBlockAsync(cancellation).ConfigureAwait(false);
            entries[i] = MessageCodec.ReadEntry(block);
            bytes += (ulong)block.Length + sizeof(ulong);
            if (bytes > PeerFrameReader.MaxFrame)
                throw new InvalidDataException($"an append of more than {PeerFrameReader.MaxFrame} bytes");
        }

        var commit = await Reader.ReadUInt64Async(cancellation).ConfigureAwait(false);
        var message = new Message
        {
            Type = MessageType.App, From = from, To = to, Term = _last.Term, LogTerm = _last.Term, Index = _last.Index, Commit = commit,
            Entries = EntrySlice.From(entries),
        };
        _last = _last with { Index = _last.Index + count };
        return message;
    }
}

/// <summary>The constants and rules that both ends of an append stream share.</summary>
internal static class AppendForm
{
    public const byte LinkHeartbeat = 0;
    public const byte Entries = 1;
    public const byte Whole = 2;

    /// <summary>
    /// Whether an append continues the previous one in the same term. Only then can it be sent in the short form (type
    /// 1), which has only the entries and the commit index.
    /// </summary>
    public static bool Follows(Message message, EntryId last) =>
        message.Index == last.Index && message.LogTerm == last.Term && message.Term == last.Term;

    public static EntryId LastOf(Message message) =>
        new(message.Term, message.Entries.Count > 0 ? message.Entries[^1].Index : message.Index);
}
