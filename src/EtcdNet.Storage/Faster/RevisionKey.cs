using System.Runtime.InteropServices;
using EtcdNet.StateMachine.Mvcc;
using FASTER.core;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// The 16-byte key in the hybrid log: a revision and a part number. Large records are split into several parts.
/// </summary>
[StructLayout(LayoutKind.Sequential, Pack = 1, Size = Bytes)]
internal struct RevisionKey(Revision revision, int part)
{
    internal const int Bytes = 16;
    internal const int TagBits = 14;
    private const int HashBits = 40;
    internal long Main = revision.Main;
    internal int Sub = revision.Sub;
    internal int Part = part;

    internal readonly Revision Revision => new(Main, Sub);

    /// <summary>
    /// The key's 40-bit hash. In FASTER's index, the low bits are the tag and the rest select the bucket. The hash is
    /// part of the data format (see <see cref="RecordLinks"/>).
    /// </summary>
    internal readonly ulong Hash
    {
        get
        {
            ulong hash = (ulong)Main * 0x9E3779B97F4A7C15;
            hash = (hash ^ hash >> 32 ^ ((ulong)(uint)Sub << 32 | (uint)Part)) * 0xD6E8FEB86659FD93;
            return ulong.RotateLeft(hash ^ hash >> 32, TagBits) & ((1UL << HashBits) - 1);
        }
    }

    internal readonly bool Is(in RevisionKey other) => Main == other.Main && Sub == other.Sub && Part == other.Part;

    /// <summary>
    /// Compares keys for FASTER. Lookups use the <see cref="RecordIndex"/>, so all keys map to one entry of FASTER's
    /// own index.
    /// </summary>
    internal sealed class Comparer : IFasterEqualityComparer<RevisionKey>
    {
        public long GetHashCode64(ref RevisionKey key) => 0;

        public bool Equals(ref RevisionKey left, ref RevisionKey right) => left.Is(right);
    }
}
