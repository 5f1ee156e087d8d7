using System.Runtime.InteropServices;
using EtcdNet.StateMachine.Mvcc;
using FASTER.core;

namespace EtcdNet.Storage.Faster;

/// <summary>
/// The 16-byte key in the hybrid log: a revision and a part number. Large records are split into several parts.
/// </summary>
[StructLayout(LayoutKind.Sequential, Pack = 1, Size = Bytes)]
internal struct RevisionKey(Revision revision, int part) : IEquatable<RevisionKey>
{
    internal const int Bytes = 16;
    internal long Main = revision.Main;
    internal int Sub = revision.Sub;
    internal int Part = part;

    internal readonly Revision Revision => new(Main, Sub);

    public readonly bool Equals(RevisionKey other) => Is(other);

    public override readonly bool Equals(object? obj) => obj is RevisionKey other && Is(other);

    public override readonly int GetHashCode() => HashCode.Combine((int)Main, Sub, Part);

    internal readonly bool Is(in RevisionKey other) => Main == other.Main && Sub == other.Sub && Part == other.Part;

    /// <summary>
    /// Compares keys for FASTER. Records are read by address, so all keys map to one entry of FASTER's own index.
    /// </summary>
    internal sealed class Comparer : IFasterEqualityComparer<RevisionKey>
    {
        public long GetHashCode64(ref RevisionKey key) => 0;

        public bool Equals(ref RevisionKey left, ref RevisionKey right) => left.Is(right);
    }
}
