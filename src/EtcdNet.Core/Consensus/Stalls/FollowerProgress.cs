namespace EtcdNet.Core.Consensus.Stalls;

/// <summary>What the leader knows about one follower and the link to it, in the current term.</summary>
/// <param name="heardAt">The time at which the leader began to expect responses.</param>
/// <param name="unit">The unit of all time limits (<see cref="ProgressMonitor.Unit"/>).</param>
internal sealed class FollowerProgress(TimeSpan heardAt, TimeSpan unit)
{
    private readonly StageTimer _delivery = new(TimeSpan.Zero);
    private readonly List<TimeSpan> _gapsAt = [];
    private bool _isInGap;

    /// <summary>The time of the last heartbeat response.</summary>
    public TimeSpan HeardAt { get; set; } = heardAt;

    /// <summary>The last report; null for etcd.</summary>
    public ProgressReport? Report { get; set; }

    /// <summary>Since when this follower has been a better leader than this member; null if it is not.</summary>
    public TimeSpan? BetterSince { get; set; }

    /// <summary>
    /// How often the responses paused in the last ten units. Packet loss causes many gaps, a restart only one, and a
    /// constant latency none.
    /// </summary>
    public int Gaps => _gapsAt.Count;

    /// <summary>Whether the link loses packets, or delivers heartbeats but no entries.</summary>
    public bool HasBadLink => Gaps >= 2 || (_delivery.Wait > 1.5 * unit && !_isInGap);

    /// <summary>Samples the link.</summary>
    /// <param name="now">The time.</param>
    /// <param name="gapMin">The shortest silence that counts as a gap.</param>
    /// <param name="lastIndex">The leader's last index.</param>
    /// <param name="isStarved">Whether the leader lacks CPU time. Like a starved follower, that explains gaps.</param>
    public void Tick(TimeSpan now, TimeSpan gapMin, ulong lastIndex, bool isStarved)
    {
        _delivery.Sample(now, Report is { IsReceiving: false } report && report.Received < lastIndex,
            Report?.Received ?? 0);
        bool isInGap = now - HeardAt > gapMin;
        if (isInGap && !_isInGap)
            _gapsAt.Add(now);
        _isInGap = isInGap;
        if (isStarved || Report is { IsStarved: true })
            _gapsAt.Clear();
        else if (Gaps > 0 && now - _gapsAt[0] > 10 * unit)
            _gapsAt.RemoveAt(0);
    }
}
