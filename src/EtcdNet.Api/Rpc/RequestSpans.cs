using System.Diagnostics;
using EtcdNet.Core.Calls;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Txn;
using Google.Protobuf;

namespace EtcdNet.Api.Rpc;

/// <summary>
/// Adds child spans to a traced call: one for the operation, named as in etcd 3.7, and one for each of its steps, such
/// as <c>read_index</c>, <c>raft</c> and <c>apply</c>. They are built from the call's timestamps when it ends, so the
/// request path does no tracing work.
/// </summary>
internal static class RequestSpans
{
    /// <summary>Adds the spans of a completed call. Requests that etcd does not trace get none.</summary>
    /// <param name="parent">The span of the call.</param>
    /// <param name="call">Holds the request and the timestamps of its steps.</param>
    /// <param name="took">The duration of the call.</param>
    public static void Add(Activity parent, GrpcCallContext call, TimeSpan took)
    {
        if (Describe(call.Request) is not var (name, tags))
            return;
        // The call started slightly before its span, so their start times differ. Place each timestamp relative to the
        // end of the call instead, and clamp it to the parent span.
        long now = Stopwatch.GetTimestamp();
        DateTime start = parent.StartTimeUtc, end = start + took;
        using Activity? operation = Start(parent, name, start, end);
        if (operation is null)
            return;
        foreach ((string key, object value) in tags)
            operation.SetTag(key, value);
        if (call.ReadConfirmedAt != 0)
            Start(operation, "read_index", start, At(call.ReadConfirmedAt))?.Dispose();
        if (call.ApplyStartedAt != 0)
        {
            DateTime applied = At(call.ApplyStartedAt);
            Start(operation, "raft", start, applied)?.Dispose();
            Start(operation, "apply", applied, Clamp(applied + call.ApplyTook))?.Dispose();
        }

        DateTime At(long timestamp) => Clamp(end - Stopwatch.GetElapsedTime(timestamp, now));

        DateTime Clamp(DateTime time) => time < start ? start : time > end ? end : time;
    }

    private static Activity? Start(Activity parent, string name, DateTime start, DateTime end) =>
        parent.Source.StartActivity(name, ActivityKind.Internal, parent.Context, startTime: start)?.SetEndTime(end);

    private static (string Name, (string Key, object Value)[] Tags)? Describe(IMessage? request) => request switch
    {
        RangeRequest range => ("range",
        [
            ("range_begin", RequestFormatter.Key(range.Key)), ("range_end", RequestFormatter.Key(range.RangeEnd)),
            ("rev", range.Revision), ("limit", range.Limit),
            ("count_only", range.CountOnly), ("keys_only", range.KeysOnly),
        ]),
        PutRequest put => ("put", [("key", RequestFormatter.Key(put.Key))]),
        DeleteRangeRequest delete => ("delete_range",
        [
            ("range_begin", RequestFormatter.Key(delete.Key)), ("range_end", RequestFormatter.Key(delete.RangeEnd)),
        ]),
        TxnRequest txn => ("txn",
        [
            ("compare_len", txn.Compare.Count), ("success_len", txn.Success.Count), ("failure_len", txn.Failure.Count),
            ("read_only", RequestChecks.IsReadOnly(txn)),
        ]),
        CompactionRequest compact => ("compact", [("is_physical", compact.Physical), ("rev", compact.Revision)]),
        LeaseGrantRequest grant => ("lease_grant", [("id", grant.ID), ("ttl", grant.TTL)]),
        LeaseRevokeRequest revoke => ("lease_revoke", [("id", revoke.ID)]),
        _ => null,
    };
}
