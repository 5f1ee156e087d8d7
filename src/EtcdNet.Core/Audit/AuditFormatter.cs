using System.Buffers;
using System.Globalization;
using System.Text.Encodings.Web;
using System.Text.Json;
using EtcdNet.Core.Calls;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Wire;
using EtcdNet.Runtime;

namespace EtcdNet.Core.Audit;

/// <summary>Selects the changes that an audit line lists.</summary>
/// <param name="BytesMax">The total size of their keys, with an overhead for each. Further changes are counted.</param>
/// <param name="Excluded">The prefixes of keys to leave out. They do not apply to the deletion of a range.</param>
/// <param name="HasPuts">Whether to list puts as well as deletions.</param>
internal sealed record AuditScope(int BytesMax, byte[][] Excluded, bool HasPuts = true);

/// <summary>Formats a write as one JSON line of bounded size. It never reads a value. Thread-safe.</summary>
internal sealed class AuditFormatter(string member, Func<ulong> history, TimeProvider time)
{
    /// <summary>What each listed change counts toward <see cref="AuditScope.BytesMax"/> besides its keys.</summary>
    public const int ChangeOverheadBytes = 64;

    private const int KeyBytesMax = 1024;
    private const int NameLengthMax = 256;
    private const int ReusedBytesMax = 16 << 10;

    [ThreadStatic]
    private static Line? s_spare;

    /// <summary>Returns the line with its line break, or null if the write has changed nothing in the scope.</summary>
    public byte[]? Format(in AuditEvent write, AuditScope scope)
    {
        Line line = s_spare ?? new Line();
        s_spare = null;
        line.Begin(scope);
        WriteHeader(line.Json, write);
        line.WriteChanges(write);
        bool namesNoKeys = write.Request.Compaction is not null
            || (write.Request.LeaseRevoke is not null && write.Response is null);
        byte[]? text = line.HasChanges || namesNoKeys ? line.End() : null;
        s_spare = line.Buffer.Capacity <= ReusedBytesMax ? line : null;
        return text;
    }

    private void WriteHeader(Utf8JsonWriter json, in AuditEvent write)
    {
        json.WriteString("level"u8, "info"u8);
        // The log's timestamps have six fractional digits. The round-trip format has seven, but is much faster.
        Span<byte> now = stackalloc byte[32];
        WallClock.Now(time).UtcDateTime.TryFormat(now, out int length, "O", CultureInfo.InvariantCulture);
        now[length - 2] = (byte)'Z';
        json.WriteString("ts"u8, now[..(length - 1)]);
        json.WriteString("msg"u8, "audit"u8);
        json.WriteString("member"u8, Name(member));
        WriteHex(json, "history"u8, history());
        json.WriteString("change"u8, write.Call is null ? "LeaseExpiry" : RequestFormatter.Operation(write.Request));
        json.WriteString("user"u8, Name(write.User));
        json.WriteString("certificate"u8, Name(write.Call?.CertificateUser ?? ""));
        json.WriteString("remote"u8, Name(write.Call?.Remote ?? ""));
        json.WriteString("outcome"u8, write.Outcome);
        WriteNonzero(json, "omitted"u8, write.Omitted);
        WriteNonzero(json, "revision"u8, write.Revision);
        WriteNonzero(json, "deleted"u8, write.Deleted);
        WriteNonzero(json, "compact-revision"u8, write.Request.Compaction?.Revision ?? 0);
        if (write.Request.LeaseRevoke is { } revoke)
            WriteHex(json, "lease"u8, (ulong)revoke.ID);
    }

    private static string Name(string name) =>
        TerminalText.Escape(name.Length <= NameLengthMax ? name : name[..NameLengthMax] + "...");

    private static void WriteNonzero(Utf8JsonWriter json, ReadOnlySpan<byte> field, long number)
    {
        if (number != 0)
            json.WriteNumber(field, number);
    }

    private static void WriteHex(Utf8JsonWriter json, ReadOnlySpan<byte> field, ulong id)
    {
        Span<byte> digits = stackalloc byte[16];
        id.TryFormat(digits, out int length, "x", CultureInfo.InvariantCulture);
        json.WriteString(field, digits[..length]);
    }

    private static void WriteKey(Utf8JsonWriter json, ReadOnlySpan<byte> field, ReadOnlySpan<byte> key)
    {
        if (key.Length > KeyBytesMax)
            json.WriteString(field, TerminalText.Quote(key[..KeyBytesMax])[1..^1] + "...");
        else if (key.ContainsAnyExceptInRange((byte)' ', (byte)'~') || key.ContainsAny((byte)'"', (byte)'\\'))
            json.WriteString(field, TerminalText.Quote(key).AsSpan()[1..^1]);
        else
            json.WriteString(field, key);
    }

    /// <summary>A line in the making, with buffers that a thread reuses.</summary>
    private sealed class Line
    {
        private AuditScope _scope = null!;
        private int _bytes;
        private long _unlisted;

        public Line() => Json = new Utf8JsonWriter(
            Buffer, new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping, SkipValidation = true });

        public ArrayBufferWriter<byte> Buffer { get; } = new(2048);

        public Utf8JsonWriter Json { get; }

        public bool HasChanges => _bytes > 0;

        public void Begin(AuditScope scope)
        {
            (_scope, _bytes, _unlisted) = (scope, 0, 0);
            Json.Reset();
            Buffer.ResetWrittenCount();
            Json.WriteStartObject();
        }

        public void WriteChanges(in AuditEvent write)
        {
            Json.WriteStartArray("changes"u8);
            if (write.Request.Put is { } put)
            {
                Add(put);
            }
            else if (write.Request.Txn is { } txn)
            {
                Add(txn, (TxnResponse?)write.Response);
            }
            else if (write.Request.DeleteRange is { } delete)
            {
                Add(delete, (DeleteRangeResponse?)write.Response);
            }
            else if (write.Response is LeaseRevokeResponse revoked)
            {
                foreach (ReadOnlyMemory<byte> key in revoked.DeletedKeys)
                    AddDeletion(key.Span, [], 1);
            }
            Json.WriteEndArray();
            WriteNonzero(Json, "unlisted-changes"u8, _unlisted);
        }

        public byte[] End()
        {
            Json.WriteEndObject();
            Json.Flush();
            Buffer.Write("\n"u8);
            return Buffer.WrittenSpan.ToArray();
        }

        /// <summary>Adds the branch that ran or, without a response, both branches.</summary>
        private void Add(TxnRequest txn, TxnResponse? response)
        {
            if (response is not { Succeeded: false })
                Add(txn.Success.AsSpan(), response);
            if (response is not { Succeeded: true })
                Add(txn.Failure.AsSpan(), response);
        }

        private void Add(ReadOnlySpan<RequestOp> branch, TxnResponse? response)
        {
            for (int i = 0; i < branch.Length; i++)
            {
                if (branch[i].RequestPut is { } put)
                    Add(put);
                else if (branch[i].RequestDeleteRange is { } delete)
                    Add(delete, response?.Responses[i].ResponseDeleteRange);
                else if (branch[i].RequestTxn is { } nested)
                    Add(nested, response?.Responses[i].ResponseTxn);
            }
        }

        private void Add(PutRequest put)
        {
            if (!_scope.HasPuts || !TryBeginChange("put"u8, put.Key.Span, []))
                return;
            if (put.Lease != 0)
                WriteHex(Json, "lease"u8, (ulong)put.Lease);
            Json.WriteEndObject();
        }

        private void Add(DeleteRangeRequest delete, DeleteRangeResponse? response)
        {
            if (response is not { Deleted: 0 })
                AddDeletion(delete.Key.Span, delete.RangeEnd.Span, response?.Deleted ?? 0);
        }

        private void AddDeletion(ReadOnlySpan<byte> key, ReadOnlySpan<byte> end, long count)
        {
            if (!TryBeginChange("delete"u8, key, end))
                return;
            WriteNonzero(Json, "count"u8, count);
            Json.WriteEndObject();
        }

        private bool TryBeginChange(ReadOnlySpan<byte> operation, ReadOnlySpan<byte> key, ReadOnlySpan<byte> end)
        {
            foreach (byte[] prefix in _scope.Excluded)
            {
                if (end.IsEmpty && key.StartsWith(prefix))
                    return false;
            }
            if (_bytes >= _scope.BytesMax)
            {
                _unlisted++;
                return false;
            }
            _bytes += ChangeOverheadBytes + Math.Min(key.Length, KeyBytesMax) + Math.Min(end.Length, KeyBytesMax);
            Json.WriteStartObject();
            Json.WriteString("op"u8, operation);
            WriteKey(Json, "key"u8, key);
            if (!end.IsEmpty)
                WriteKey(Json, "range-end"u8, end);
            return true;
        }
    }
}
