namespace EtcdNet.Cluster.Tests.Overload;

/// <summary>A period of load. Where the kind, the pace or the member is null, each client chooses its own.</summary>
internal sealed record LoadPhase(
    int Number, int Seconds, int Clients, int OwnConnectionPercent, string? Kind, Pace? Pace, int? Member, int Seed)
{
    /// <summary>Alternates mixed phases with bursts, which go through all kinds in a random order.</summary>
    public static IEnumerable<LoadPhase> Plan(int seed, int seconds, int clients, string[] kinds)
    {
        var random = new Random(seed);
        string[] bursts = [.. kinds.OrderBy(_ => random.Next())];
        // Even a short run has a burst of large messages.
        int first = Math.Max(0, Array.FindIndex(bursts, static kind => kind.StartsWith("large")));
        for (int number = 0; seconds > 0; number++)
        {
            bool isOpening = number < 5;
            bool isBurst = number % 2 == 1;
            var phase = new LoadPhase(
                number,
                Math.Min(seconds, isOpening ? 4 : random.Next(3, 16)),
                isOpening || random.Next(2) == 0 ? clients : random.Next(clients) + 1,
                isOpening ? new[] { 0, 0, 20, 100, 100 }[number] : new[] { 0, 20, 100 }[random.Next(3)],
                isBurst ? bursts[(first + (number / 2)) % bursts.Length] : null,
                isBurst && random.Next(2) == 0 ? RandomPace(random) : null,
                isBurst && random.Next(2) == 0 ? random.Next(3) : null,
                random.Next());
            seconds -= phase.Seconds;
            yield return phase;
        }
    }

    public static Pace RandomPace(Random random) =>
        random.Next(3) == 0 ? Overload.Pace.Fast : (Pace)random.Next((int)Overload.Pace.Probe);

    /// <inheritdoc/>
    public override string ToString() =>
        $"phase {Number}: {Kind ?? "mixed"} for {Seconds} s on {(Member is null ? "all members" : $"m{Member}")}, "
        + $"{Clients} clients, {OwnConnectionPercent}% on their own connection, pace {Pace?.ToString() ?? "mixed"}";
}
