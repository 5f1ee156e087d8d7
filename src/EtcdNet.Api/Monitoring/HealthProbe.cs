using EtcdNet.Core;
using EtcdNet.Core.Consensus.Stalls;
using EtcdNet.Core.Serving;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Api.Monitoring;

/// <summary>Queries the member for the health endpoints, bypassing authentication.</summary>
internal sealed class HealthProbe(RunningMember member) : IHealthProbe
{
    private static readonly ByteString ProbedKey = ByteString.CopyFromUtf8("health");
    private static readonly TimeSpan s_loopPoll = TimeSpan.FromMilliseconds(100);

    public IReadOnlyCollection<string> Alarms =>
        [.. member.Machine.Alarms.Get(AlarmType.None).Select(alarm => alarm.Alarm == AlarmType.Nospace ? "NOSPACE" : "CORRUPT").Distinct()];

    public ServingState State => member.Serving.State;

    public ValueTask ReadSerializableAsync(CancellationToken cancellation) => ReadAsync(serializable: true, cancellation);

    public ValueTask ReadLinearizableAsync(CancellationToken cancellation) => ReadAsync(serializable: false, cancellation);

    private async ValueTask ReadAsync(bool serializable, CancellationToken cancellation)
    {
        // A restart helps only if the Raft loop has stopped. After a pause of the process, it runs again at once.
        while (member.Progress.Stall is { Stage: Stage.Raft })
            await Task.Delay(s_loopPoll, cancellation).ConfigureAwait(false);
        // A read alone proves too little: it needs no disk, and on a sole member no Raft either.
        if (!serializable && member.Serving.Problem is { } problem)
            throw problem.ToException();
        // Read the store directly, because the KV service would require a user.
        if (!serializable)
            await member.Reads.WaitAsync(cancellation).ConfigureAwait(false);
        member.Machine.Store.Range(new RangeRequest { Key = ProbedKey, CountOnly = true });
    }
}
