using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace EtcdNet.StateMachine.Slabs;

/// <summary>A page and the totals of the entries below it. This is the value of an entry in an inner page.</summary>
[StructLayout(LayoutKind.Sequential, Pack = 4)]
internal struct Subtree
{
    /// <summary>The bit in the first byte of a value that <see cref="Live"/> counts.</summary>
    public const byte LiveFlag = 1;

    /// <summary>The bit in the first byte of a value that <see cref="Prunable"/> counts.</summary>
    public const byte PrunableFlag = 2;

    /// <summary>No key was created or deleted after this revision, so <see cref="Live"/> is exact from it on.</summary>
    public long LastChange;

    public int Page;
    public int Live;
    public int Prunable;

    /// <summary>Adds (+1) or subtracts (−1) the value of a leaf's entry.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Count(ReadOnlySpan<byte> value, int sign)
    {
        int flags = value.IsEmpty ? 0 : value[0];
        Live += (flags & LiveFlag) != 0 ? sign : 0;
        Prunable += (flags & PrunableFlag) != 0 ? sign : 0;
    }

    public void Add(in Subtree other)
    {
        Live += other.Live;
        Prunable += other.Prunable;
        LastChange = Math.Max(LastChange, other.LastChange);
    }
}
