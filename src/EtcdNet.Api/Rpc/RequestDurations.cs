using EtcdNet.Core.Metrics;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Txn;
using EtcdNet.Transport;
using Prometheus;

namespace EtcdNet.Api.Rpc;

/// <summary>
/// Records the calls of one method in <c>etcd_server_request_duration_seconds</c>. As in etcd, a time series is absent
/// from <c>/metrics</c> until a request with its labels is recorded.
/// </summary>
internal sealed class RequestDurations
{
    private readonly Histogram _histogram;
    private readonly string _type;

    // The cached series of the histogram. The index is 1 for success or 0 for failure, plus 2 for a read-only
    // transaction. No lock is needed, because racing threads store the same object.
    private readonly Histogram.Child?[] _series = new Histogram.Child?[4];

    private RequestDurations(Histogram histogram, string type) => (_histogram, _type) = (histogram, type);

    /// <summary>Returns the recorder for a method, or null if etcd does not measure the method.</summary>
    public static RequestDurations? For(GrpcMethod method, Histogram histogram) =>
        TypeOf(method.Service, method.Name) is { } type ? new RequestDurations(histogram, type) : null;

    /// <summary>Records a completed call.</summary>
    public void Observe(GrpcCall call, bool success, TimeSpan elapsed)
    {
        bool isReadOnly = call.State is GrpcCallContext { Request: TxnRequest txn } && RequestChecks.IsReadOnly(txn);
        Histogram.Child series = _series[(success ? 1 : 0) + (isReadOnly ? 2 : 0)] ??=
            _histogram.WithLabels(success ? "true" : "false", isReadOnly ? "ReadonlyTxn" : _type);
        series.Observe(elapsed);
    }

    private static string? TypeOf(string service, string method) => (service, method) switch
    {
        ("etcdserverpb.KV", "Range" or "Put" or "DeleteRange" or "Txn") => method,
        ("etcdserverpb.KV", "Compact") => "Compaction",
        ("etcdserverpb.Lease", "LeaseGrant" or "LeaseRevoke") => method,
        ("etcdserverpb.Maintenance", "Alarm") => method,
        ("etcdserverpb.Auth", _) => method.StartsWith("Auth", StringComparison.Ordinal) ? method : $"Auth{method}",
        _ => null,
    };
}
