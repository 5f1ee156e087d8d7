using System.Diagnostics.CodeAnalysis;

namespace EtcdNet.Fuzz;

/// <summary>Assertions for fuzz targets.</summary>
internal static class Check
{
    /// <summary>Reports a finding unless the condition holds.</summary>
    public static void That([DoesNotReturnIf(false)] bool condition, string invariant)
    {
        if (!condition)
            throw new InvariantException(invariant);
    }

    /// <summary>A type of its own, so that no code under test mistakes it for a documented error.</summary>
    private sealed class InvariantException(string invariant) : Exception($"broken invariant: {invariant}");
}
