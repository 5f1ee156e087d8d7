using System.Diagnostics;
using EtcdNet.Configuration;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Logging;
using EtcdNet.Observability.Logging;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Txn;
using Google.Protobuf;
using Serilog;

namespace EtcdNet.Api.Rpc;

/// <summary>
/// Logs the contents and step durations of a slow request, like the <c>trace[123] put</c> lines of etcd's traceutil.
/// Steps that etcd also has use etcd's names.
/// </summary>
internal static class RequestTrace
{
    /// <summary>Whether this type of request has a trace.</summary>
    public static bool Covers(IMessage? request) =>
        request is RangeRequest or PutRequest or DeleteRangeRequest or TxnRequest or CompactionRequest;

    /// <summary>Logs the trace of a request that <see cref="Covers"/> accepts.</summary>
    /// <param name="log">The logger.</param>
    /// <param name="request">The request.</param>
    /// <param name="answer">The response, or null.</param>
    /// <param name="call">Holds the timestamps of the steps.</param>
    /// <param name="start">When the call started, in <see cref="Stopwatch"/> ticks.</param>
    /// <param name="took">The total duration so far.</param>
    /// <param name="threshold">The slow-request threshold. Steps that are a small fraction of it are omitted.</param>
    public static void Write(
        ILogger log, IMessage request, object? answer, CallContext call, long start, TimeSpan took, TimeSpan threshold)
    {
        (string name, string detail) = Describe(request, answer);
        string id = $"trace[{Random.Shared.Next()}]";
        List<(string Text, TimeSpan Took)> all = Steps(request, call, start, took);
        TimeSpan least = threshold / (all.Count + 1);
        string[] steps = [.. all.Where(step => step.Took > least).Select(step => $"{id} '{step.Text}'  (duration: {GoValue.FormatDuration(step.Took)})")];
        DateTimeOffset end = WallClock.Now();
        log.With(
            ("detail", detail), ("duration", took), ("start", ZapFormatter.Timestamp(end - took)), ("end", ZapFormatter.Timestamp(end)),
            ("steps", steps), ("step_count", steps.Length)).Information("{Trace:l} {Name:l}", id, name);
    }

    private static (string Name, string Detail) Describe(IMessage request, object? answer) => (request, answer) switch
    {
        (RangeRequest range, var response) => ("range", Fields(
            $"range_begin:{RequestFormatter.Key(range.Key)}", $"range_end:{RequestFormatter.Key(range.RangeEnd)}",
            response is RangeResponse found ? $"response_count:{found.Kvs.Count}" : null, Revision((response as RangeResponse)?.Header))),
        (PutRequest put, var response) => ("put", Fields(
            $"key:{RequestFormatter.Key(put.Key)}", $"req_size:{put.CalculateSize()}", Revision((response as PutResponse)?.Header))),
        (DeleteRangeRequest delete, var response) => ("delete_range", Fields(
            $"key:{RequestFormatter.Key(delete.Key)}", $"range_end:{RequestFormatter.Key(delete.RangeEnd)}", Revision((response as DeleteRangeResponse)?.Header))),
        (TxnRequest txn, var response) => ("transaction", Fields(
            $"read_only:{(RequestChecks.IsReadOnly(txn) ? "true" : "false")}",
            response is TxnResponse done ? $"number_of_response:{done.Responses.Count}" : null, Revision((response as TxnResponse)?.Header))),
        (CompactionRequest compaction, var response) => ("compact", Fields(
            $"revision:{compaction.Revision}", Revision((response as CompactionResponse)?.Header))),
        _ => throw new UnreachableException(),
    };

    private static string? Revision(ResponseHeader? header) => header is null ? null : $"response_revision:{header.Revision}";

    private static string Fields(params string?[] fields) => "{" + string.Concat(fields.Where(static field => field is not null).Select(static field => field + "; ")) + "}";

    private static List<(string Text, TimeSpan Took)> Steps(
        IMessage request, CallContext call, long start, TimeSpan took)
    {
        var steps = new List<(string, TimeSpan)>();
        bool reads = request is RangeRequest || (request is TxnRequest txn && RequestChecks.IsReadOnly(txn));
        if (!reads)
        {
            if (call.ApplyStartedAt == 0)
                return [("process raft request", took)];
            TimeSpan sinceApply = took - Stopwatch.GetElapsedTime(start, call.ApplyStartedAt);
            steps.Add(("process raft request", took - sinceApply));
            steps.Add(("apply the request to the store", call.ApplyTook));
            steps.Add((request is CompactionRequest { Physical: true } ? "physically toApply compaction" : "publish the result and answer", sinceApply - call.ApplyTook));
            return steps;
        }
        TimeSpan rest = took;
        if (call.ReadConfirmedAt != 0)
        {
            rest -= Stopwatch.GetElapsedTime(start, call.ReadConfirmedAt);
            steps.Add(("agreement among raft nodes before linearized reading", took - rest));
        }
        steps.Add(("range keys from in-memory index tree", rest));
        return steps;
    }
}
