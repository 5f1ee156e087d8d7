using EtcdNet.Core.Calls;
using EtcdNet.Core.Logging;
using EtcdNet.Observability.Logging;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Txn;
using EtcdNet.Transport;
using Google.Protobuf;
using Google.Protobuf.Collections;
using Grpc.Core;
using Prometheus;
using Serilog;
using Serilog.Events;

namespace EtcdNet.Api.Rpc;

/// <summary>
/// Logs slow unary calls with etcd's messages and fields: <c>apply request took too long</c> for reads, a trace for
/// reads and writes, and <c>request stats</c> for all calls. The applier logs slow applies of writes. An overload
/// makes every call slow, so each kind of line is throttled by method, except at debug level.
/// </summary>
/// <param name="read">
/// The threshold for slow reads and traces (<c>--warning-apply-duration</c>). etcd uses a fixed 100 ms for traces,
/// which is this flag's default.
/// </param>
/// <param name="unary">The threshold for any call (<c>--warning-unary-request-duration</c>).</param>
/// <param name="slowReads">Counts slow reads.</param>
/// <param name="time">The clock.</param>
/// <param name="log">The logger.</param>
internal sealed class SlowCalls(TimeSpan read, TimeSpan unary, Counter slowReads, TimeProvider time, ILogger log)
{
    private const string SlowRead = "apply request took too long";
    private const string Stats = "request stats";
    private const int ListedPerSecond = 100;

    private readonly ILogger _log = log.ForContext<SlowCalls>();
    private readonly LogThrottle _readLines = Throttle(SlowRead, LogEventLevel.Warning, time, log);
    private readonly LogThrottle _traceLines = Throttle("trace", LogEventLevel.Information, time, log);
    private readonly LogThrottle _statsLines = Throttle(Stats, LogEventLevel.Warning, time, log);

    // Reads are sampled apart, because the one that caused a stall would otherwise be lost among the writes.
    private readonly LogThrottle _listedReads = new(time, ListedPerSecond, TimeSpan.FromSeconds(1));
    private readonly LogThrottle _listedOthers = new(time, ListedPerSecond, TimeSpan.FromSeconds(1));

    /// <summary>Logs a completed call if it was slow. A fast call costs only a few comparisons.</summary>
    /// <returns>Whether the call was slow and is sampled for the list of slow requests.</returns>
    public bool Note(GrpcCall call, GrpcStatus code, string message, TimeSpan took)
    {
        bool every = _log.IsEnabled(LogEventLevel.Debug);
        if ((took < read && took < unary && !every) || call.Method.Kind != MethodType.Unary)
            return false;
        var context = call.State as GrpcCallContext;
        string? readKind = took >= read ? ReadKind(context?.Request) : null;
        if (readKind is not null)
        {
            slowReads.Inc();
            if (Admit(_readLines) is { } line)
                NoteRead(line, call, code, message, took, context!, readKind);
        }
        if (took >= read && RequestTrace.Covers(context?.Request) && Admit(_traceLines) is { } trace)
            RequestTrace.Write(trace, context!.Request!, call.Answer, context, call.StartedAt, took, read);
        if ((took >= unary || every) && Admit(_statsLines) is { } stats)
            NoteAny(stats, call, took, context);
        return IsSlow(call, took) && (readKind is null ? _listedOthers : _listedReads).TryAdmit(null, out _);

        ILogger? Admit(LogThrottle throttle) => every ? _log : throttle.Admit(_log, call.Method.Path);
    }

    private static LogThrottle Throttle(string kind, LogEventLevel level, TimeProvider time, ILogger log) => new(time)
    {
        Summary = omitted => log.ForContext<SlowCalls>().With(("kind", kind), ("omitted", omitted))
            .Write(level, "omitted log lines about slow requests"),
    };

    /// <summary>Whether a unary call has reached a threshold that applies to its type of request.</summary>
    private bool IsSlow(GrpcCall call, TimeSpan took) =>
        took >= unary || (took >= read && call.State is GrpcCallContext
        {
            Request: RangeRequest or PutRequest or DeleteRangeRequest or TxnRequest,
        });

    /// <summary>Formats a key-value request without its values. Returns null for other requests.</summary>
    public static string? ContentOf(IMessage? request) => request switch
    {
        RangeRequest range => RequestFormatter.Of(range),
        PutRequest put => RequestFormatter.Of(put),
        DeleteRangeRequest delete => RequestFormatter.Of(delete),
        TxnRequest txn => RequestFormatter.Of(txn),
        // Names and passwords of users are not logged.
        _ => null,
    };

    private static string? ReadKind(IMessage? request) => request switch
    {
        RangeRequest => "read-only range ",
        TxnRequest txn when RequestChecks.IsReadOnly(txn) => "read-only txn ",
        _ => null,
    };

    private void NoteRead(
        ILogger line, GrpcCall call, GrpcStatus code, string message, TimeSpan took, GrpcCallContext context,
        string kind)
    {
        line = line.With(
            ("took", took), ("expected-duration", read), ("prefix", kind), ("request", ContentOf(context.Request)),
            ("response", ResponseOf(call)));
        if (code != GrpcStatus.OK)
            line = line.ForContext("error", message);
        line.Warning(SlowRead);
    }

    private static string ResponseOf(GrpcCall call) => call.Answer switch
    {
        RangeResponse range => $"range_response_count:{range.Kvs.Count} size:{call.ResponseBytes}",
        TxnResponse txn => "responses:<" + string.Join(' ', txn.Responses.Select(static part =>
            $"range_response_count:{part.ResponseRange?.Kvs.Count ?? 0}")) + $"> size:{call.ResponseBytes}",
        // Log only the size if the response has another type or was sent in chunks, and nothing if there was none.
        _ => call.ResponseBytes > 0 ? $"size:{call.ResponseBytes}" : "",
    };

    private void NoteAny(ILogger line, GrpcCall call, TimeSpan took, GrpcCallContext? context)
    {
        (long requestCount, long requestSize, long responseCount, long responseSize) =
            (context?.Request, call.Answer) switch
            {
                (RangeRequest range, var answer) =>
                    (0, range.CalculateSize(), (answer as RangeResponse)?.Count ?? 0, call.ResponseBytes),
                (PutRequest put, _) => (1, put.CalculateSize(), 0, call.ResponseBytes),
                (DeleteRangeRequest delete, var answer) =>
                    (0, delete.CalculateSize(), (answer as DeleteRangeResponse)?.Deleted ?? 0, call.ResponseBytes),
                (TxnRequest txn, TxnResponse done) =>
                    Sizes(done.Succeeded ? txn.Success : txn.Failure, call.ResponseBytes),
                _ => (-1L, -1L, -1L, -1L),
            };
        line.With(
            ("start time", ZapFormatter.Timestamp(WallClock.Now() - took)), ("time spent", took),
            ("remote", context?.Remote ?? ""),
            ("response type", call.Method.Path), ("request count", requestCount), ("request size", requestSize),
            ("response count", responseCount),
            ("response size", responseSize), ("request content", ContentOf(context?.Request) ?? ""))
            .Write(took >= unary ? LogEventLevel.Warning : LogEventLevel.Debug, Stats);
    }

    /// <summary>
    /// Returns the counts and sizes for a transaction's "request stats" log line. The request's count and size cover
    /// only the branch that ran.
    /// </summary>
    private static (long, long, long, long) Sizes(RepeatedField<RequestOp> branch, long responseSize) =>
        (branch.Count, branch.Sum(static part => (long)part.CalculateSize()), 0, responseSize);
}
