using System.Text.Json;
using EtcdNet.Core.Logging;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.Runtime;
using Serilog;
using Serilog.Events;
using Serilog.Parsing;

namespace EtcdNet.Core.Audit;

/// <summary>Writes an audit line to the ordinary log for each request that deletes several keys. Thread-safe.</summary>
internal sealed class DeletionLog
{
    private static readonly AuditScope s_scope = new(16 * AuditFormatter.ChangeOverheadBytes, [], HasPuts: false);
    private static readonly MessageTemplate s_message = new MessageTemplateParser().Parse("audit");

    private readonly AuditFormatter _formatter;
    private readonly TimeProvider _time;
    private readonly ILogger _log;

    // One for each order of magnitude, so that frequent small deletions do not hide a large one.
    private readonly LogThrottle[] _throttles;

    public DeletionLog(AuditFormatter formatter, TimeProvider time, ILogger log)
    {
        (_formatter, _time, _log) = (formatter, time, log.ForContext<KeyAudit>());
        _throttles = [.. Enumerable.Range(0, 4).Select(_ => new LogThrottle(time)
        {
            Summary = count => _log.Information("omitted {Omitted} audit lines of deletions", count),
        })];
    }

    /// <summary>Returns whether a request names a range or several keys to delete. It does not allocate.</summary>
    public static bool NamesSeveral(InternalRaftRequest request) => KeysMin(request.DeleteRange, request.Txn) > 1;

    /// <summary>Logs a write that has deleted several keys, or whose outcome is unknown and that may have.</summary>
    public void Note(in AuditEvent write)
    {
        long deleted = write.Deleted;
        if (write.Response is null ? !NamesSeveral(write.Request) && write.Request.LeaseRevoke is null : deleted < 2)
            return;
        LogThrottle throttle = _throttles[deleted switch { 0 => 0, < 10 => 1, < 100 => 2, _ => 3 }];
        if (!throttle.TryAdmit(null, out long omitted)
            || _formatter.Format(write with { Omitted = omitted }, s_scope) is not { } line)
            return;
        _log.Write(new LogEvent(WallClock.Now(_time), LogEventLevel.Information, null, s_message,
            FieldsOf(JsonElement.Parse(line)).Where(static field => field.Name is not ("level" or "ts" or "msg"))));
    }

    // A range counts as two keys.
    private static int KeysMin(DeleteRangeRequest? delete, TxnRequest? txn) =>
        txn is not null ? Math.Max(KeysMin(txn.Success.AsSpan()), KeysMin(txn.Failure.AsSpan()))
        : delete is null ? 0
        : delete.RangeEnd.IsEmpty ? 1 : 2;

    private static int KeysMin(ReadOnlySpan<RequestOp> branch)
    {
        int count = 0;
        foreach (RequestOp operation in branch)
            count += KeysMin(operation.RequestDeleteRange, operation.RequestTxn);
        return count;
    }

    private static IEnumerable<LogEventProperty> FieldsOf(JsonElement json) =>
        json.EnumerateObject().Select(static field => new LogEventProperty(field.Name, ValueOf(field.Value)));

    private static LogEventPropertyValue ValueOf(JsonElement json) => json.ValueKind switch
    {
        JsonValueKind.Object => new StructureValue(FieldsOf(json)),
        JsonValueKind.Array => new SequenceValue(json.EnumerateArray().Select(ValueOf)),
        JsonValueKind.Number => new ScalarValue(json.GetInt64()),
        _ => new ScalarValue(json.GetString()),
    };
}
