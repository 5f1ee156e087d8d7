using EtcdNet.Conformance.Protocol.Frames.Steps;
using EtcdNet.Conformance.Protocol.Frames.Wire;

namespace EtcdNet.Conformance.Protocol.Frames;

/// <summary>Counts what etcd survived. Only those steps prove anything.</summary>
internal sealed class Coverage(IReadOnlyCollection<(Sequence Sequence, Outcome[] Outcomes)> runs)
{
    private readonly (Sequence Sequence, PlannedStep Step, Outcome Outcome)[] _steps =
    [
        .. from run in runs
           from pair in run.Sequence.Steps.Zip(run.Outcomes)
           select (run.Sequence, pair.First, pair.Second),
    ];

    private int Survivors => runs.Count(static run => run.Outcomes[^1].Loss is null);

    public void AssertSufficient()
    {
        Assert.Empty(_steps.Where(static one => one.Outcome.IsSilent)
            .Select(static one => $"etcd did not answer in seed {one.Sequence.Seed}, {one.Step}"));
        if (runs.Count < Sequence.Cycle)
            return;
        Assert.InRange(Survivors, runs.Count * 3 / 4, runs.Count);
        foreach (Ports port in new[] { Ports.Cleartext, Ports.Tls })
        {
            var kept = _steps.Where(one => one.Sequence.Port == port && one.Outcome.Loss is null).ToList();
            foreach (var sameLimit in kept.GroupBy(static one => one.Sequence.IsLimited))
                Assert.Empty(Sequence.Kinds.Except(sameLimit.Select(static one => one.Step.Kind)).Select(Name));
            // Without successful calls, these kinds would check only the connection.
            StepKind[] judged =
            [
                HeaderSteps.Authorities, HeaderSteps.Fields, FramingSteps.Hpack, FramingSteps.Framing,
                UploadSteps.Slow, UploadSteps.Large,
            ];
            IEnumerable<StepKind> succeeded =
                from one in kept where one.Outcome.Results.Contains(Call.Ok) select one.Step.Kind;
            Assert.Empty(judged.Except(succeeded).Select(Name));
        }
    }

    public override string ToString()
    {
        IEnumerable<string> kinds =
            from one in _steps
            where one.Outcome.Loss is null
            group one by one.Step.Kind into kind
            orderby kind.Key.Name
            let tls = kind.Count(static one => one.Sequence.Port == Ports.Tls)
            let variants = kind.DistinctBy(static one => one.Step.Step).Count()
            let calls = kind.Sum(static one => one.Outcome.Results.Count(static result => result == Call.Ok))
            select $"  {kind.Key.Name}: {kind.Count() - tls} in cleartext, {tls} with TLS, "
                + $"{variants} of {kind.Key.Steps.Count} variants, {calls} successful calls";
        IEnumerable<string> surprises =
            from one in _steps
            where one.Step.Step.Harmless.HasFlag(one.Sequence.Port) != (one.Outcome.Loss is null)
            group one by $"{one.Sequence.Port}, {one.Step}: {one.Outcome.Loss ?? "survived"}" into same
            select $"  unexpected on etcd: {same.Key} ({same.Count()} times, seed {same.First().Sequence.Seed})";
        return string.Join('\n', [$"etcd survived {Survivors} of {runs.Count} sequences", .. kinds, .. surprises]);
    }

    private static string Name(StepKind kind) => kind.Name;
}
