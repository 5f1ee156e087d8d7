using System.Buffers;
using System.Text;
using EtcdNet.Api.V2.Auth;
using EtcdNet.Core.V2;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Runtime;
using Microsoft.AspNetCore.Http;

namespace EtcdNet.Api.V2;

/// <summary>
/// Writes events as lines of JSON. An event of more than a few chunks is formatted twice: once to learn its length, and
/// then in pieces that wait for the client. The buffers therefore stay small whatever the size of the event.
/// </summary>
internal sealed class EventWriter(HttpContext context, TimeProvider time, CancellationToken cancellation)
{
    public const int ChunkChars = 8 << 10;

    // Strings are escaped in steps, because a character can become six.
    private const int StepChars = 1 << 10;
    private const int KeptBytesMax = 128 << 10;
    private const int NodeBytes = 128;
    private const int MeasuresPerTurn = 512;
    private const long NanosecondsPerSecond = 1_000_000_000;

    private readonly StringBuilder _json = new(256);

    // The first pass's output, as long as it fits into what MemoryFor has reserved.
    private readonly Queue<byte[]> _kept = new();
    private V2Event? _change;
    private long _keptBytesMax;
    private long _now;
    private WriteDeadline _deadline;
    private bool _isMeasuring;
    private int _measures;
    private long _length;

    /// <summary>Charges the bytes of the response to the client's budget.</summary>
    public V2Admission Admission { get; init; }

    /// <summary>Whether to frame the event as one HTTP/1.1 chunk. The caller has set Transfer-Encoding.</summary>
    public bool WritesChunk { get; init; }

    /// <summary>Removes the store's internal /1 prefix from a key or from the "cause" field of an error.</summary>
    public static string WithoutPrefix(string path) =>
        path.StartsWith(KeyRequestParser.StorePrefix, StringComparison.Ordinal)
            ? path[KeyRequestParser.StorePrefix.Length..]
            : path;

    /// <summary>
    /// Estimates the memory for sending an event. It includes the strings, which the store can drop in the meantime.
    /// </summary>
    public static long MemoryFor(V2Event? change)
    {
        long bytes = SizeOfNodes(change);
        return bytes + Math.Min(bytes, KeptBytesMax);
    }

    private static long SizeOfNodes(V2Event? change)
    {
        long bytes = SizeOf(change?.PrevNode) + SizeOf(change?.Node);
        Stack<V2Node>? pending = change?.Node is { Nodes.Count: > 0 } root ? new([root]) : null;
        while (pending is { Count: > 0 })
        {
            foreach (V2Node child in pending.Pop().Nodes)
            {
                bytes += SizeOf(child);
                if (child.Dir)
                    pending.Push(child);
            }
        }
        return bytes;

        static long SizeOf(V2Node? node) =>
            node is null ? 0 : NodeBytes + (sizeof(char) * ((long)node.Key.Length + node.Value.Length));
    }

    /// <summary>Sends an error with a long cause, such as a failed comparison with a large value.</summary>
    public ValueTask WriteErrorAsync(V2Error error, ulong index) => SendAsync(async () =>
    {
        V2Responses.BeginKeyError(context, _json, error.Code, index);
        await WriteStringAsync("cause", WithoutPrefix(error.Cause).AsMemory()).ConfigureAwait(false);
        Field("index").Append(index).Append("}\n");
    });

    /// <summary>Sends an event. If the response has not started, it also sets Content-Length.</summary>
    public ValueTask WriteAsync(V2Event change) => SendAsync(() => WriteEventAsync(_change = change));

    private async ValueTask SendAsync(Func<ValueTask> write)
    {
        (_now, _isMeasuring, _measures, _length) = (WallClock.Now(time).UnixNanoseconds(), true, 0, 0);
        await write().ConfigureAwait(false);
        string end = TakeText();
        _length += Encoding.UTF8.GetByteCount(end);
        (_isMeasuring, _deadline) = (false, new WriteDeadline(time));
        HttpResponse response = context.Response;
        if (WritesChunk)
            Encoding.ASCII.GetBytes($"{_length:x}\r\n", response.BodyWriter);
        else if (!response.HasStarted)
            response.ContentLength = _length;
        bool isKept = _kept.Count == _measures;
        while (_kept.TryDequeue(out byte[]? chunk))
        {
            response.BodyWriter.Write(chunk);
            Admission.Charge(chunk.Length);
            await _deadline.FlushAsync(context, cancellation).ConfigureAwait(false);
        }
        if (!isKept)
        {
            await write().ConfigureAwait(false);
            end = TakeText();
        }
        await SendAsync(end, endsChunk: WritesChunk).ConfigureAwait(false);
    }

    private async ValueTask WriteEventAsync(V2Event change)
    {
        _json.Append("{\"action\":").AppendQuoted(change.Action);
        if (change.Node is { } node)
        {
            _json.Append(",\"node\":");
            await WriteTreeAsync(node).ConfigureAwait(false);
        }
        if (change.PrevNode is { } previous)
        {
            _json.Append(",\"prevNode\":");
            await WriteTreeAsync(previous).ConfigureAwait(false);
        }
        _json.Append("}\n");
    }

    // Not recursive, because a tree imported from etcd can be deeper than the stack allows.
    private async ValueTask WriteTreeAsync(V2Node node)
    {
        Stack<(V2Node Directory, int Next)>? parents = null;
        int next = 0;
        while (true)
        {
            if (next == 0)
                await OpenAsync(node).ConfigureAwait(false);
            if (_json.Length >= ChunkChars)
                await FlushAsync().ConfigureAwait(false);
            if (next < node.Nodes.Count)
            {
                (next == 0 ? Field("nodes") : _json).Append(next == 0 ? '[' : ',');
                (parents ??= new()).Push((node, next + 1));
                (node, next) = (node.Nodes[next], 0);
                continue;
            }
            Close(node);
            if (parents is not { Count: > 0 })
                return;
            (node, next) = parents.Pop();
        }
    }

    private async ValueTask OpenAsync(V2Node node)
    {
        _json.Append('{');
        if (WithoutPrefix(node.Key) is { Length: > 0 } key)
            Field("key").AppendQuoted(key);
        if (node.HasValue)
            await WriteStringAsync("value", node.Value.AsMemory()).ConfigureAwait(false);
        if (node.Dir)
            Field("dir").Append("true");
        if (node.Expiration == 0)
            return;
        Field("expiration").AppendTime(node.Expiration);
        // Round the TTL as etcd does: add a second for any remainder, even a negative one.
        (long seconds, long remainder) = Math.DivRem(unchecked(node.Expiration - _now), NanosecondsPerSecond);
        long ttl = remainder == 0 ? seconds : seconds + 1;
        if (ttl != 0)
            Field("ttl").Append(ttl);
    }

    private async ValueTask WriteStringAsync(string name, ReadOnlyMemory<char> rest)
    {
        Field(name).Append('"');
        while (rest.Length > StepChars)
        {
            int length = char.IsHighSurrogate(rest.Span[StepChars - 1]) ? StepChars - 1 : StepChars;
            _json.AppendEscaped(rest.Span[..length]);
            rest = rest[length..];
            if (_json.Length >= ChunkChars)
                await FlushAsync().ConfigureAwait(false);
        }
        _json.AppendEscaped(rest.Span).Append('"');
    }

    private void Close(V2Node node)
    {
        if (node.Nodes.Count > 0)
            _json.Append(']');
        if (node.ModifiedIndex != 0)
            Field("modifiedIndex").Append(node.ModifiedIndex);
        if (node.CreatedIndex != 0)
            Field("createdIndex").Append(node.CreatedIndex);
        _json.Append('}');
    }

    private StringBuilder Field(string name) =>
        _json.Append(_json.Length > 0 && _json[^1] == '{' ? "\"" : ",\"").Append(name).Append("\":");

    private string TakeText()
    {
        string text = _json.ToString();
        _json.Clear();
        return text;
    }

    private async ValueTask FlushAsync()
    {
        if (!_isMeasuring)
        {
            await SendAsync(TakeText(), endsChunk: false).ConfigureAwait(false);
            return;
        }
        if (_measures == 0 && !HttpMethods.IsHead(context.Request.Method))
            _keptBytesMax = Math.Min(SizeOfNodes(_change), KeptBytesMax);
        string text = TakeText();
        _length += Encoding.UTF8.GetByteCount(text);
        if (_length <= _keptBytesMax)
            _kept.Enqueue(Encoding.UTF8.GetBytes(text));
        else
            _kept.Clear();
        if (++_measures % MeasuresPerTurn == 0)
            await LongWork.Medium.YieldAsync(cancellation);
    }

    private ValueTask SendAsync(string text, bool endsChunk)
    {
        HttpResponse response = context.Response;
        if (!HttpMethods.IsHead(context.Request.Method))
            Admission.Charge(Encoding.UTF8.GetBytes(text.AsSpan(), response.BodyWriter));
        if (endsChunk)
            response.BodyWriter.Write("\r\n"u8);
        return _deadline.FlushAsync(context, cancellation);
    }
}
