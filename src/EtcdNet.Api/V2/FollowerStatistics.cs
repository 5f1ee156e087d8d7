using System.Text;

namespace EtcdNet.Api.V2;

/// <summary>
/// The statistics of one follower in /v2/stats/leader. Latencies are the round-trip times of probes sent to that
/// follower, in milliseconds.
/// </summary>
internal sealed class FollowerStatistics
{
    private long _samples;
    private double _current, _sum, _sumOfSquares, _minimum, _maximum;

    public long Appends { get; set; }

    public long FailedProbes { get; set; }

    public void AddLatency(double milliseconds)
    {
        _current = milliseconds;
        _minimum = _samples++ == 0 ? milliseconds : Math.Min(_minimum, milliseconds);
        _maximum = Math.Max(_maximum, milliseconds);
        _sum += milliseconds;
        _sumOfSquares += milliseconds * milliseconds;
    }

    public void AppendTo(StringBuilder json)
    {
        long count = Math.Max(_samples, 1);
        double average = _sum / count;
        double deviation = Math.Sqrt(Math.Max(0, (_sumOfSquares / count) - (average * average)));
        json.Append($"{{\"latency\":{{\"current\":{_current},\"average\":{average},\"standardDeviation\":{deviation},")
            .Append($"\"minimum\":{_minimum},\"maximum\":{_maximum}}},")
            .Append($"\"counts\":{{\"fail\":{FailedProbes},\"success\":{Appends}}}}}");
    }
}
