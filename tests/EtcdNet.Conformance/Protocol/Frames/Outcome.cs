using EtcdNet.Conformance.Protocol.Frames.Wire;

namespace EtcdNet.Conformance.Protocol.Frames;

/// <summary>What a server did with one step.</summary>
/// <param name="Results">The results of the calls that are compared.</param>
/// <param name="Stalls">The round trips that a large put waited for a window.</param>
/// <param name="Loss">Why the sequence ended here, or null if the connection and the watch still work.</param>
/// <param name="Trace">The frames, if they were recorded.</param>
internal sealed record Outcome(IReadOnlyList<string> Results, int Stalls, string? Loss, IReadOnlyList<string> Trace)
{
    public bool IsSilent => Loss == SequenceEndedException.Silence;
}
