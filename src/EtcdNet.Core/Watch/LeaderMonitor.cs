using EtcdNet.Core.Consensus.Proposals;
using EtcdNet.Core.Serving;

namespace EtcdNet.Core.Watch;

/// <summary>
/// Closes the streams of clients that require a leader (metadata hasleader) after three election timeouts without one.
/// All streams share one timer, which runs only while a stream is registered.
/// </summary>
public sealed class LeaderMonitor : IDisposable
{
    /// <summary>The number of consecutive checks without a leader after which streams are closed.</summary>
    internal const int ChecksMax = ElectionWait.TimeoutsMax;

    private readonly Lock _gate = new();
    private readonly HashSet<Registration> _registrations = [];
    private readonly IConsensusStatus _status;
    private readonly ITimer _timer;
    private readonly TimeSpan _period;
    private int _checksWithoutLeader;

    /// <summary>Creates a monitor that checks once per <paramref name="electionTimeout"/>.</summary>
    public LeaderMonitor(IConsensusStatus status, TimeProvider time, TimeSpan electionTimeout)
    {
        _status = status;
        _period = electionTimeout;
        _timer = time.CreateTimer(_ => Check(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>True when a leader is known now.</summary>
    public bool HasLeader => _status.Current.Leader != 0;

    /// <summary>Calls <paramref name="onLost"/> once when the leader has been gone for too long, unless disposed before.</summary>
    public IDisposable Register(Action onLost)
    {
        var registration = new Registration(this, onLost);
        lock (_gate)
        {
            _registrations.Add(registration);
            if (_registrations.Count == 1)
            {
                _checksWithoutLeader = 0;
                _timer.Change(_period, _period);
            }
        }
        return registration;
    }

    /// <inheritdoc/>
    public void Dispose() => _timer.Dispose();

    private void Check()
    {
        Registration[] lost;
        lock (_gate)
        {
            _checksWithoutLeader = HasLeader ? 0 : _checksWithoutLeader + 1;
            if (_checksWithoutLeader < ChecksMax)
                return;
            lost = [.. _registrations];
            _registrations.Clear();
            _timer.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        }
        foreach (Registration registration in lost)
            registration.OnLost();
    }

    private void Remove(Registration registration)
    {
        lock (_gate)
        {
            if (_registrations.Remove(registration) && _registrations.Count == 0)
                _timer.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        }
    }

    private sealed class Registration(LeaderMonitor owner, Action onLost) : IDisposable
    {
        public Action OnLost { get; } = onLost;

        public void Dispose() => owner.Remove(this);
    }
}
