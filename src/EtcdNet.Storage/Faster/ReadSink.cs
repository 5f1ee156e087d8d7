using System.Buffers;
using EtcdNet.StateMachine;
using EtcdNet.Storage.Records;

namespace EtcdNet.Storage.Faster;

/// <summary>Where a read puts what it found. Reused by one reader session.</summary>
internal sealed class ReadSink
{
    private byte[] _buffer = new byte[512];
    private int _length;

    internal bool Found { get; set; }

    /// <summary>True when what was found carries the right checksum.</summary>
    internal bool IsValid { get; private set; }

    /// <summary>Where the bytes of a valid part go, in one copy; null: into <see cref="Bytes"/> with everything else.</summary>
    internal IBufferWriter<byte>? Target { get; set; }

    /// <summary>Who gets the bytes of valid records of one part in the place of this buffer; <see cref="Found"/> then says that they were taken. Null: nobody.</summary>
    internal IRecordTaker? Taker { get; set; }

    /// <summary>What was found. With a target only its header.</summary>
    internal ReadOnlySpan<byte> Bytes => _buffer.AsSpan(0, _length);

    internal void Take(in RevisionKey key, ReadOnlySpan<byte> stored)
    {
        if (Found && Target is not null)
            throw new InvalidOperationException($"part {key.Part} of revision {key.Revision} was found twice");
        IsValid = RecordCodec.IsValid(stored, key.Revision, key.Part);
        if (Taker is not null)
        {
            Found = Found ? throw new InvalidOperationException($"revision {key.Revision} was found twice")
                : IsValid && RecordCodec.Parts(stored) == 1 && Taker.Take(RecordCodec.Tombstone(stored), stored[RecordCodec.HeaderBytes..]);
            return;
        }
        if (Target is null || !IsValid)
        {
            Keep(stored);
            return;
        }

        Keep(stored[..RecordCodec.HeaderBytes]);
        ReadOnlySpan<byte> bytes = stored[RecordCodec.HeaderBytes..];
        // The first part makes room for those that follow it.
        int room = key.Part == 0 && RecordCodec.Parts(stored) > 1 ? RecordCodec.Parts(stored) * RecordCodec.PartBytesMax : bytes.Length;
        bytes.CopyTo(Target.GetSpan(room));
        Target.Advance(bytes.Length);
    }

    private void Keep(ReadOnlySpan<byte> stored)
    {
        if (_buffer.Length < stored.Length)
            _buffer = new byte[Math.Max(stored.Length, _buffer.Length * 2)];
        stored.CopyTo(_buffer);
        _length = stored.Length;
        Found = true;
    }
}
