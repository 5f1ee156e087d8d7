using EtcdNet.StateMachine;

namespace EtcdNet.Storage.WriteAhead;

/// <summary>
/// Computes the CRC of any range of a byte sequence without rereading it. Recovery tries every offset as the start of a
/// frame, and would otherwise checksum megabytes for each. It needs half as much memory as the sequence, and treats
/// bytes after the end as zeros.
/// </summary>
internal sealed class PartChecksums
{
    /// <summary>The required alignment of range boundaries.</summary>
    internal const int Step = sizeof(ulong);

    private readonly List<uint> _registers = [0];
    private (long Bytes, uint Factor) _last = (0, Crc32C.FactorOfZeros(0));

    /// <summary>
    /// Appends a chunk to the sequence. The length of every chunk except the last must be a multiple of
    /// <see cref="Step"/>.
    /// </summary>
    internal void Append(ReadOnlySpan<byte> bytes)
    {
        uint register = _registers[^1];
        for (; bytes.Length >= Step; bytes = bytes[Step..])
            _registers.Add(register = Crc32C.Update(register, bytes[..Step]));
        if (bytes.IsEmpty)
            return;
        Span<byte> padded = stackalloc byte[Step];
        padded.Clear();
        bytes.CopyTo(padded);
        _registers.Add(Crc32C.Update(register, padded));
    }

    /// <summary>Updates a CRC register with a range of the sequence.</summary>
    /// <param name="register">A register as used by <see cref="Crc32C.Update"/>.</param>
    /// <param name="from">The start of the range.</param>
    /// <param name="to">The end of the range, which may be past the end of the sequence.</param>
    internal uint Update(uint register, long from, long to)
    {
        if ((from | to) % Step != 0 || to < from)
            throw new ArgumentException($"{from} to {to} is not a valid range");
        // CRCs are linear, so the common prefix cancels out.
        return PastZeros(register ^ At(from), to - from) ^ At(to);
    }

    private uint At(long offset)
    {
        long index = offset / Step;
        return index < _registers.Count
            ? _registers[(int)index]
            : PastZeros(_registers[^1], (index - _registers.Count + 1) * Step);
    }

    // Updates a CRC register with a run of zero bytes, by multiplying it by a factor that depends on the length. The
    // factor is cached, because consecutive ranges often have the same length.
    private uint PastZeros(uint register, long bytes)
    {
        if (_last.Bytes != bytes)
            _last = (bytes, Crc32C.FactorOfZeros(bytes));
        return Crc32C.Multiply(register, _last.Factor);
    }
}
