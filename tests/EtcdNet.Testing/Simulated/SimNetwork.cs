namespace EtcdNet.Testing.Simulated;

/// <summary>
/// A simulated network that drops, delays, duplicates and reorders messages, and supports one-way partitions.
/// </summary>
public sealed class SimNetwork(SimSchedule schedule, Random random)
{
    private readonly HashSet<(ulong From, ulong To)> _cuts = [];

    /// <summary>The fraction of messages that are lost.</summary>
    public double Loss { get; set; }

    /// <summary>The fraction of messages that arrive twice.</summary>
    public double Doubling { get; set; }

    /// <summary>The fraction of messages that are delayed by up to <see cref="LateMax"/>.</summary>
    public double Lateness { get; set; }

    /// <summary>The maximum normal delay in microseconds.</summary>
    public int DelayMax { get; set; } = 1000;

    /// <summary>The maximum extra delay of late messages in microseconds.</summary>
    public int LateMax { get; set; } = 50_000;

    /// <summary>The number of blocked directions.</summary>
    public int CutCount => _cuts.Count;

    /// <summary>Blocks one direction, including messages in flight.</summary>
    public void Cut(ulong from, ulong to) => _cuts.Add((from, to));

    /// <summary>Removes all partitions.</summary>
    public void Heal() => _cuts.Clear();

    /// <summary>Removes all partitions that involve one machine.</summary>
    public void Mend(ulong id) => _cuts.RemoveWhere(cut => cut.From == id || cut.To == id);

    /// <summary>Returns whether a direction is blocked.</summary>
    public bool IsCut(ulong from, ulong to) => _cuts.Contains((from, to));

    /// <summary>Removes all partitions and disables loss, duplication and late delivery.</summary>
    public void Calm()
    {
        Heal();
        (Loss, Doubling, Lateness) = (0, 0, 0);
    }

    /// <summary>
    /// Sends a message. <paramref name="deliver"/> is called at most twice, or at most once if <paramref name="once"/>
    /// is set.
    /// </summary>
    public void Send(ulong from, ulong to, Action deliver, bool once)
    {
        if (random.NextDouble() < Loss)
            return;
        Deliver(from, to, deliver);
        if (!once && random.NextDouble() < Doubling)
            Deliver(from, to, deliver);
    }

    private void Deliver(ulong from, ulong to, Action deliver)
    {
        long delay = random.Next(20, DelayMax);
        if (random.NextDouble() < Lateness)
            delay += random.Next(LateMax);
        schedule.After(delay, () =>
        {
            if (!IsCut(from, to))
                deliver();
        });
    }
}
