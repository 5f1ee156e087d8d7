using EtcdNet.Conformance.Protocol.Frames.Wire;

namespace EtcdNet.Conformance.Protocol.Frames;

/// <summary>A step at which a server did worse than etcd.</summary>
/// <param name="Sequence">The sequence that both received.</param>
/// <param name="Server">The name of the server.</param>
/// <param name="Index">The position of the step.</param>
/// <param name="Problem">The class of the difference.</param>
/// <param name="Detail">What the server did.</param>
internal sealed record Difference(Sequence Sequence, string Server, int Index, string Problem, string Detail)
{
    public PlannedStep Step => Sequence.Steps[Index];

    /// <summary>Compares the steps up to the first at which either server ended the sequence.</summary>
    public static IEnumerable<Difference> Find(Sequence sequence, string server, Outcome[] etcd, Outcome[] ours)
    {
        for (int i = 0; i < Math.Min(etcd.Length, ours.Length) && etcd[i].Loss is null; i++)
        {
            string? failure = etcd[i].Results.Zip(ours[i].Results)
                .FirstOrDefault(static pair => pair.First == Call.Ok && pair.Second != Call.Ok).Second;
            if (ours[i].Loss is { } loss)
                yield return new(sequence, server, i, "etcd keeps the connection and the watch working", loss);
            else if (failure is not null)
                yield return new(sequence, server, i, "the call succeeds on etcd", failure);
            else if (ours[i].Stalls - etcd[i].Stalls is > 0 and int more)
                yield return new(sequence, server, i, "etcd needs fewer round trips", $"{more} more window stalls");
        }
    }
}
