using System.Buffers;
using EtcdNet.Raft;

namespace EtcdNet.Peer.Wire;

/// <summary>The two streams between members; each direction has its own connection.</summary>
public enum StreamKind
{
    /// <summary>
    /// Carries all messages except appends and snapshots, so that heartbeats and votes never wait behind entries.
    /// </summary>
    Message = 0,

    /// <summary>Carries append messages, which hold log entries.</summary>
    Append,
}

/// <summary>Encodes the messages of a stream. It is stateful, so each connection needs its own instance.</summary>
internal abstract class StreamEncoder
{
    public static StreamEncoder For(StreamKind kind, WireEncoding form) =>
        kind == StreamKind.Append ? new AppendEncoder(form) : new MessageEncoder(form);

    /// <summary>Writes one message and returns its encoded size.</summary>
    public abstract long Write(IBufferWriter<byte> output, Message message);
}

/// <summary>Decodes the messages of a stream. It is stateful, so each connection needs its own instance.</summary>
internal abstract class StreamDecoder(PeerFrameReader reader)
{
    protected PeerFrameReader Reader { get; } = reader;

    public static StreamDecoder For(StreamKind kind, PeerFrameReader reader, ulong from, ulong to) =>
        kind == StreamKind.Append ? new AppendDecoder(reader, from, to) : new MessageDecoder(reader);

    /// <summary>Returns the next message, which may be a <see cref="LinkHeartbeat"/>.</summary>
    /// <exception cref="InvalidDataException">The stream is malformed.</exception>
    /// <exception cref="EndOfStreamException">The stream ended.</exception>
    public abstract ValueTask<Message> ReadAsync(CancellationToken cancellation);
}

/// <summary>etcd's "message" encoding: length (8 bytes, big-endian), raftpb.Message.</summary>
internal sealed class MessageEncoder(WireEncoding form) : StreamEncoder
{
    public override long Write(IBufferWriter<byte> output, Message message) =>
        output.WriteBlock(MessageCodec.ToProtobuf(message, form));
}

/// <summary>See <see cref="MessageEncoder"/>.</summary>
internal sealed class MessageDecoder(PeerFrameReader reader) : StreamDecoder(reader)
{
    public override async ValueTask<Message> ReadAsync(CancellationToken cancellation) =>
        MessageCodec.Read(await Reader.ReadBlockAsync(cancellation).ConfigureAwait(false));
}
