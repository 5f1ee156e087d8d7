using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace EtcdNet.Raft;

/// <summary>
/// Thrown when a Raft safety invariant is violated by a bug, data loss or API misuse. The node must not be used
/// afterwards, because continuing could lose acknowledged writes.
/// </summary>
public sealed class RaftInvariantException(string message) : Exception(message);

/// <summary>
/// Assertions that stay enabled in production. docs/internals/raft.md lists the source of each invariant.
/// </summary>
internal static class Invariant
{
    /// <summary>Throws <see cref="RaftInvariantException"/> unless <paramref name="holds"/>.</summary>
    public static void Holds(
        [DoesNotReturnIf(false)] bool holds,
            [InterpolatedStringHandlerArgument(nameof(holds))] ref InvariantMessage rule)
    {
        if (!holds)
            throw new RaftInvariantException(rule.Take());
    }
}

/// <summary>An invariant's error message, which is formatted only if the invariant is violated.</summary>
[InterpolatedStringHandler]
internal ref struct InvariantMessage
{
    private DefaultInterpolatedStringHandler _text;

    public InvariantMessage(int literalLength, int formattedCount, bool holds, out bool wanted)
    {
        wanted = !holds;
        _text = wanted ? new DefaultInterpolatedStringHandler(literalLength, formattedCount) : default;
    }

    public void AppendLiteral(string text) => _text.AppendLiteral(text);

    public void AppendFormatted<T>(T value) => _text.AppendFormatted(value);

    public void AppendFormatted<T>(T value, string? format) => _text.AppendFormatted(value, format);

    public string Take() => _text.ToStringAndClear();
}
