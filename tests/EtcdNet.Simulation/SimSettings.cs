namespace EtcdNet.Simulation;

/// <summary>The parameters of a run, derived from its seed. Times are in simulated microseconds.</summary>
internal sealed record SimSettings
{
    public required int Seed { get; init; }

    /// <summary>The initial number of voters.</summary>
    public required int Members { get; init; }

    /// <summary>Members that may join later.</summary>
    public required int Spares { get; init; }

    public required int ElectionTicks { get; init; }

    public required bool PreVote { get; init; }

    public required bool CheckQuorum { get; init; }

    public required ulong MessageBytesMax { get; init; }

    public required int InflightMessagesMax { get; init; }

    public required ulong UncommittedBytesMax { get; init; }

    public required long ApplyBacklogBytesMax { get; init; }

    /// <summary>Entries kept for followers that lag.</summary>
    public required ulong CatchUpEntries { get; init; }

    /// <summary>Entries between two checkpoints.</summary>
    public required ulong CheckpointEntries { get; init; }

    /// <summary>Longest duration of a checkpoint. Slow ones overlap with snapshots from the leader.</summary>
    public required int CheckpointTimeMax { get; init; }

    public required int SegmentBytes { get; init; }

    public required int Clients { get; init; }

    public required int Keys { get; init; }

    /// <summary>Average pause of a client between two operations.</summary>
    public required int ThinkTime { get; init; }

    public required double Loss { get; init; }

    public required double Doubling { get; init; }

    public required double Lateness { get; init; }

    public required int DelayMax { get; init; }

    public required int LateMax { get; init; }

    /// <summary>Average time between two faults.</summary>
    public required int FaultInterval { get; init; }

    /// <summary>The probability of a fault right after a member votes or becomes leader.</summary>
    public required double Malice { get; init; }

    /// <summary>Whether targeted faults are limited to partitions, without crashes.</summary>
    public bool IsDuel { get; private init; }

    /// <summary>One member is cut off repeatedly.</summary>
    public bool HasStraggler { get; private init; }

    /// <summary>The number of permanent learners with the replica role. Their IDs follow those of the voters.</summary>
    public int Replicas { get; private init; }

    /// <summary>The ID of the initial voter that has the arbiter role, or 0.</summary>
    public ulong Arbiter { get; private init; }

    /// <summary>Weights of the kinds of faults.</summary>
    public required FaultWeights Weights { get; init; }

    /// <summary>The tick interval. At 10 ms, a run of a few seconds has hundreds of ticks.</summary>
    public const int TickTime = 10_000;

    public static SimSettings Draw(int seed, Random random)
    {
        int[] sizes = [1, 2, 3, 3, 3, 3, 4, 5, 5, 6, 7];
        int members = sizes[random.Next(sizes.Length)];
        bool calmNetwork = random.Next(3) == 0;
        // Stormy runs have very short-lived leaders, which exercises the term rules.
        bool stormy = random.Next(4) == 0;
        var drawn = new SimSettings
        {
            Seed = seed,
            Members = members,
            Spares = Math.Min(3, 8 - members),
            ElectionTicks = random.Next(5, 13),
            PreVote = random.Next(stormy ? 2 : 4) != 0,
            CheckQuorum = random.Next(8) != 0,
            MessageBytesMax = random.Next(stormy ? 2 : 4) == 0 ? 1UL : 1UL << random.Next(7, 13),
            InflightMessagesMax = random.Next(1, 17),
            UncommittedBytesMax = (ulong)(1 << random.Next(9, 18)),
            ApplyBacklogBytesMax = random.Next(8) == 0 ? random.Next(2_000) : long.MaxValue,
            CatchUpEntries = (ulong)random.Next(40),
            CheckpointEntries = (ulong)random.Next(10, 120),
            CheckpointTimeMax = random.Next(2) == 0 ? 1_000 : random.Next(100_000, 2_000_000),
            SegmentBytes = 4096 << random.Next(3),
            Clients = random.Next(2, 6),
            Keys = random.Next(1, 5),
            ThinkTime = random.Next(3_000, 40_000),
            Loss = calmNetwork ? 0 : random.NextDouble() * 0.1,
            Doubling = random.NextDouble() * 0.1,
            Lateness = random.NextDouble() * 0.15,
            DelayMax = random.Next(200, 4_000),
            LateMax = random.Next(5_000, 300_000),
            FaultInterval = random.Next(20_000, 150_000),
            Malice = stormy ? 0.4 + (random.NextDouble() * 0.5) : random.Next(2) == 0 ? 0 : random.NextDouble() * 0.4,
            Weights = FaultWeights.Draw(random),
        };
        if (random.Next(8) == 0)
            return drawn.AsDuel(random);
        return random.Next(10) == 0 ? drawn.WithStraggler(random) : drawn;
    }

    /// <summary>Adds replicas, an arbiter or both to three seeds in seven. The other runs do not change.</summary>
    public SimSettings WithRoles(Random random) => this with
    {
        Replicas = Seed % 7 is 1 or 3 ? random.Next(1, 3) : 0,
        Arbiter = Seed % 7 is 2 or 3 ? (ulong)random.Next(Members) + 1 : 0,
    };

    /// <summary>A cluster with few faults in which one member installs snapshots during slow checkpoints.</summary>
    private SimSettings WithStraggler(Random random) => this with
    {
        Members = 3,
        PreVote = true,
        MessageBytesMax = 4096,
        CatchUpEntries = (ulong)random.Next(3),
        CheckpointEntries = (ulong)random.Next(4, 16),
        CheckpointTimeMax = random.Next(300_000, 1_500_000),
        Loss = 0,
        Lateness = 0,
        FaultInterval = 500_000,
        Malice = 0,
        HasStraggler = true,
    };

    /// <summary>
    /// Returns settings whose only fault is to isolate a leader at its election or first commit, while the previous
    /// leader reconnects. This makes logs diverge and merge (Raft paper, figure 8).
    /// </summary>
    private SimSettings AsDuel(Random random) => this with
    {
        Members = random.Next(2) == 0 ? 3 : 5,
        Spares = 0,
        PreVote = false,
        MessageBytesMax = 1,
        Loss = 0,
        Lateness = 0,
        DelayMax = random.Next(500, 8_000),
        FaultInterval = 3_000_000,
        Malice = 0.7,
        IsDuel = true,
    };
}

/// <summary>The relative frequency of each kind of fault. A weight can be zero.</summary>
internal sealed record FaultWeights(int Crash, int Partition, int Disk, int Membership, int Transfer, int Clock, int Pause, int Compact)
{
    public int Sum => Crash + Partition + Disk + Membership + Transfer + Clock + Pause + Compact;

    public static FaultWeights Draw(Random random)
    {
        var weights = new FaultWeights(
            Weight(random), Weight(random), Weight(random) / 2, Weight(random), Weight(random) / 2, Weight(random) / 3, Weight(random) / 3,
            Weight(random) / 2);
        return weights.Sum == 0 ? weights with { Crash = 1 } : weights;
    }

    private static int Weight(Random random) => random.Next(4) == 0 ? 0 : random.Next(1, 20);
}
