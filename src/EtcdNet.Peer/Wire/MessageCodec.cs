using EtcdNet.Protocol.Wire;
using EtcdNet.Raft;
using Google.Protobuf;
using Raftpb = EtcdNet.Protocol.Raftpb;

namespace EtcdNet.Peer.Wire;

/// <summary>
/// Encodes and decodes raftpb.Message, byte for byte as etcd does. Scalars are always written, even if 0; bytes and
/// lists only if they are not empty. The fields around payloads are read without generated code, which would copy each
/// payload, and so need twice the memory that <see cref="PeerFrameReader"/> has checked for.
/// </summary>
public static class MessageCodec
{
    // The wire type of bytes and messages. That of numbers is 0.
    private const ulong Delimited = 2;

    /// <summary>Encodes a message into a new array.</summary>
    public static byte[] Encode(Message message, WireEncoding form = WireEncoding.Etcd36) =>
        ToProtobuf(message, form).ToByteArray();

    /// <summary>
    /// Reads a message. Payloads are slices of <paramref name="data"/>, which must not be modified afterwards.
    /// </summary>
    /// <exception cref="InvalidDataException">The bytes are not a valid raftpb.Message.</exception>
    public static Message Read(ReadOnlyMemory<byte> data)
    {
        var reader = new FieldReader(data.Span);
        ulong type = 0, to = 0, from = 0, term = 0, logTerm = 0, index = 0, commit = 0, hint = 0, vote = 0;
        var reject = false;
        List<Entry>? entries = null;
        Snapshot? snapshot = null;
        ReadOnlyMemory<byte> context = default;
        while (!reader.AtEnd)
        {
            switch (Number(ref reader))
            {
                case 1 << 3: type = Number(ref reader); break;
                case 2 << 3: to = Number(ref reader); break;
                case 3 << 3: from = Number(ref reader); break;
                case 4 << 3: term = Number(ref reader); break;
                case 5 << 3: logTerm = Number(ref reader); break;
                case 6 << 3: index = Number(ref reader); break;
                case 7 << 3 | Delimited: (entries ??= []).Add(ReadEntry(Bytes(ref reader, data))); break;
                case 8 << 3: commit = Number(ref reader); break;
                case 9 << 3 | Delimited: snapshot = ReadSnapshot(Bytes(ref reader, data)); break;
                case 10 << 3: reject = Number(ref reader) != 0; break;
                case 11 << 3: hint = Number(ref reader); break;
                case 12 << 3 | Delimited: context = Bytes(ref reader, data); break;
                case 13 << 3: vote = Number(ref reader); break;
                case var tag: SkipUnknown(ref reader, tag, lastKnown: 13); break;
            }
        }

        return new Message
        {
            Type = type <= int.MaxValue ? (MessageType)type : throw Malformed(),
            To = to, From = from, Term = term, LogTerm = logTerm, Index = index, Commit = commit, Vote = vote,
            Entries = entries is null ? [] : EntrySlice.From(entries.ToArray()),
            Reject = reject, RejectHint = hint, Context = context,

            // etcd 3.5 and earlier always write a snapshot, so treat an empty one as absent.
            Snapshot = snapshot is { IsEmpty: true, Data.IsEmpty: true } ? null : snapshot,
        };
    }

    /// <summary>Reads a raftpb.Entry. The payload is a slice of <paramref name="data"/>.</summary>
    /// <exception cref="InvalidDataException">The bytes are not a valid entry.</exception>
    public static Entry ReadEntry(ReadOnlyMemory<byte> data)
    {
        var reader = new FieldReader(data.Span);
        ulong type = 0, term = 0, index = 0;
        ReadOnlyMemory<byte> payload = default;
        while (!reader.AtEnd)
        {
            switch (Number(ref reader))
            {
                case 1 << 3: type = Number(ref reader); break;
                case 2 << 3: term = Number(ref reader); break;
                case 3 << 3: index = Number(ref reader); break;
                case 4 << 3 | Delimited: payload = Bytes(ref reader, data); break;
                case var tag: SkipUnknown(ref reader, tag, lastKnown: 4); break;
            }
        }

        // The WAL reader rejects an entry of an unknown type, so such an entry must not be stored.
        if (type > (ulong)EntryType.ConfChangeV2)
            throw new InvalidDataException($"entry {index} has the unknown type {type}");
        return new Entry((EntryType)type, term, index, payload);
    }

    /// <summary>Converts a message without copying its payloads.</summary>
    internal static Raftpb.Message ToProtobuf(Message message, WireEncoding form)
    {
        var result = new Raftpb.Message
        {
            Type = (Raftpb.MessageType)message.Type, To = message.To, From = message.From, Term = message.Term,
            LogTerm = message.LogTerm, Index = message.Index, Commit = message.Commit, Reject = message.Reject,
            RejectHint = message.RejectHint,
        };
        foreach (ref readonly var entry in EntrySlice.From(message.Entries).Span)
            result.Entries.Add(ToProtobuf(entry));
        if (message.Snapshot is not null || form == WireEncoding.Etcd35)
            result.Snapshot = ToProtobuf(message.Snapshot ?? Snapshot.Empty);
        if (!message.Context.IsEmpty)
            result.Context = UnsafeByteOperations.UnsafeWrap(message.Context);
        if (form == WireEncoding.Etcd36)
            result.Vote = message.Vote;
        return result;
    }

    /// <summary>Converts an entry without copying its payload.</summary>
    internal static Raftpb.Entry ToProtobuf(in Entry entry)
    {
        var result = new Raftpb.Entry { Type = (Raftpb.EntryType)entry.Type, Term = entry.Term, Index = entry.Index };
        if (!entry.Data.IsEmpty)
            result.Data = UnsafeByteOperations.UnsafeWrap(entry.Data);
        return result;
    }

    private static Raftpb.Snapshot ToProtobuf(Snapshot snapshot)
    {
        var (state, index, term) = snapshot.Metadata;
        var result = new Raftpb.Snapshot
        {
            Metadata = new() { ConfState = state.ToProtobuf(), Index = index, Term = term },
        };
        if (!snapshot.Data.IsEmpty)
            result.Data = UnsafeByteOperations.UnsafeWrap(snapshot.Data);
        return result;
    }

    private static Snapshot ReadSnapshot(ReadOnlyMemory<byte> data)
    {
        var reader = new FieldReader(data.Span);
        var snapshot = Snapshot.Empty;
        while (!reader.AtEnd)
        {
            switch (Number(ref reader))
            {
                case 1 << 3 | Delimited:
                    snapshot = snapshot with { Data = Bytes(ref reader, data) };
                    break;
                case 2 << 3 | Delimited:
                    var read = Raftpb.SnapshotMetadata.Parser.ParseStrictly(Bytes(ref reader, data).Span);
                    var state = ConfState.From(read.ConfState ?? new());
                    snapshot = snapshot with { Metadata = new(state, read.Index, read.Term) };
                    break;
                case var tag:
                    SkipUnknown(ref reader, tag, lastKnown: 2);
                    break;
            }
        }

        return snapshot;
    }

    private static ulong Number(ref FieldReader reader) =>
        reader.TryReadVarint(out var value) ? value : throw Malformed();

    private static ReadOnlyMemory<byte> Bytes(ref FieldReader reader, ReadOnlyMemory<byte> data) =>
        reader.TryReadBytes(out var read) ? data[(reader.Position - read.Length)..reader.Position] : throw Malformed();

    /// <summary>Skips a field of a newer member. A known field that gets here has the wrong wire type.</summary>
    private static void SkipUnknown(ref FieldReader reader, ulong tag, ulong lastKnown)
    {
        if (tag >> 3 <= lastKnown || !reader.TrySkipPlain(tag))
            throw Malformed();
    }

    private static InvalidDataException Malformed() => new("a field of a Raft message is truncated or malformed");
}
