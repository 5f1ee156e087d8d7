using System.Text;

namespace EtcdNet.Raft.Tests.Traces;

/// <summary>Formats a <see cref="Ready"/> as etcd's traces do.</summary>
internal static class ReadyText
{
    /// <summary>Unless the value is empty, the result ends with a line break.</summary>
    public static string Of(Ready ready)
    {
        var text = new StringBuilder();
        if (ready.SoftState is { } soft)
            Line($"Lead:{soft.Leader} State:{Describe.Role(soft.Role)}");
        if (ready.HardState is { } hard)
            Line($"HardState {Describe.HardState(hard)}");
        if (ready.ReadStates.Count > 0)
        {
            var reads = ready.ReadStates.Select(static r => $"{{{r.Index} {Describe.Quoted(r.Context)}}}");
            Line($"ReadStates [{string.Join(' ', reads)}]");
        }
        if (ready.Entries.Count > 0)
            Line($"Entries:\n{Entries(ready.Entries)}");
        if (ready.Snapshot is { } snapshot)
            Line($"Snapshot {Describe.Snapshot(snapshot)}");
        if (ready.CommittedEntries.Count > 0)
            Line($"CommittedEntries:\n{Entries(ready.CommittedEntries)}");
        if (ready.Messages.Count > 0)
            Line($"Messages:\n{string.Join('\n', ready.Messages.Select(static message => Describe.Message(message)))}");
        return text.Length == 0 ? "<empty Ready>" : $"Ready MustSync={Describe.Bool(ready.MustSync)}:\n{text}";

        void Line(string line) => text.Append(line).Append('\n');
    }

    /// <summary>Formats entries, one per line.</summary>
    public static string Entries(IReadOnlyList<Entry> entries) =>
        string.Join('\n', entries.Select(static entry => Describe.Entry(entry)));
}
