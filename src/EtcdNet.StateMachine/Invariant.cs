using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace EtcdNet.StateMachine;

/// <summary>
/// Assertions that stay enabled in production. If one fails, the member must stop rather than continue with incorrect
/// data.
/// </summary>
internal static class Invariant
{
    public static void Check([DoesNotReturnIf(false)] bool condition, [CallerArgumentExpression(nameof(condition))] string what = "")
    {
        if (!condition)
            Fail(what);
    }

    [DoesNotReturn]
    private static void Fail(string what) => throw new InvariantException(what);
}

/// <summary>Thrown when an internal invariant is violated. The process must stop.</summary>
public sealed class InvariantException(string what) : Exception($"invariant broken: {what}");
