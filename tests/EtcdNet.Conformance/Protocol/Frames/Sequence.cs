using EtcdNet.Conformance.Protocol.Frames.Steps;

namespace EtcdNet.Conformance.Protocol.Frames;

/// <summary>A step, with the seed of its own choices.</summary>
internal sealed record PlannedStep(StepKind Kind, Step Step, int Seed)
{
    public override string ToString() => $"{Kind.Name}: {Step.Name}";
}

/// <summary>What one connection sends, and to which kind of port.</summary>
/// <param name="Seed">The seed that generates it.</param>
/// <param name="Port">Cleartext or TLS.</param>
/// <param name="IsLimited">Whether the server has <c>--max-concurrent-streams=100</c>.</param>
/// <param name="Steps">The steps in order.</param>
internal sealed record Sequence(int Seed, Ports Port, bool IsLimited, IReadOnlyList<PlannedStep> Steps)
{
    private const int SeedsPerKind = 8;

    public static IReadOnlyList<StepKind> Kinds { get; } =
    [
        CancellationSteps.Cancel, CancellationSteps.Timeout, CancellationSteps.Burst, CancellationSteps.Abandoned,
        LateFrameSteps.Late, LateFrameSteps.Several, LateFrameSteps.AfterManyStreams, LateFrameSteps.AfterLease,
        HeaderSteps.Authorities, HeaderSteps.Fields, HeaderSteps.Lengths, HeaderSteps.PseudoHeaders,
        FramingSteps.Hpack, FramingSteps.Framing, FramingSteps.Pings, UploadSteps.Slow, UploadSteps.Large,
    ];

    /// <summary>This many consecutive seeds have every kind on both ports, with and without the limit.</summary>
    public static int Cycle => SeedsPerKind * Kinds.Count;

    public bool WaitsForLease => Steps.Any(static step => step.Kind == LateFrameSteps.AfterLease);

    public string Setting => (Port == Ports.Tls ? "TLS" : "cleartext") + (IsLimited ? ", 100 streams" : "");

    /// <summary>
    /// Generates steps that etcd is expected to survive. Some sequences end with one that it is not, in case the
    /// expectation is wrong.
    /// </summary>
    public static Sequence Generate(int seed)
    {
        var random = new Random(seed);
        Ports port = seed % 2 == 0 ? Ports.Cleartext : Ports.Tls;
        PlannedStep Plan(IEnumerable<StepKind> kinds, bool isHarmless)
        {
            (StepKind Kind, Step Step)[] choices =
            [
                .. from kind in kinds
                   from step in kind.Steps
                   where step.Harmless.HasFlag(port) == isHarmless
                   select (kind, step),
            ];
            (StepKind Kind, Step Step) choice = choices[random.Next(choices.Length)];
            return new PlannedStep(choice.Kind, choice.Step, random.Next());
        }

        StepKind[] weighted = [.. Kinds.SelectMany(static kind => Enumerable.Repeat(kind, kind.Weight))];
        List<PlannedStep> steps = [.. random.GetItems(weighted, random.Next(4, 13)).Select(kind => Plan([kind], true))];
        steps.Insert(random.Next(steps.Count), Plan([Kinds[seed / SeedsPerKind % Kinds.Count]], true));
        if (random.Next(12) == 0)
            steps.Add(Plan(Kinds, false));
        return new Sequence(seed, port, IsLimited: seed % SeedsPerKind >= 6, steps);
    }
}
