using System.Buffers;
using System.IO.Compression;
using System.IO.Pipelines;
using System.Text;
using System.Text.Json;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Runtime;
using Google.Protobuf;

namespace EtcdNet.Cli.Undo;

/// <summary>Streams the keys of a dump, or of the output of <c>etcdctl get -w json</c>, from UTF-8.</summary>
internal sealed class DumpReader(Stream input)
{
    private const string Expected = "expected the complete output of 'etcdnet dump' or 'etcdctl get -w json', "
        + "in UTF-8 or in UTF-16 with a byte order mark, and compressed only with gzip";
    private const int EntryBytesMax = 256 << 20;

    private byte[] _buffer = new byte[1 << 16];
    private Memory<byte> _unread;
    private JsonReaderState _state = new(new() { AllowTrailingCommas = true, AllowMultipleValues = true });
    private string _field = "";
    private string _headerField = "";
    private int _documents;
    private long _declaredCount;
    private bool _isAtEnd;
    private bool _isRecognized;

    /// <summary>The number of keys read so far.</summary>
    public long Count { get; private set; }

    /// <summary>Whether the input is the result of a read with a limit or a filter that omitted keys.</summary>
    public bool IsPartial { get => field || _declaredCount > Count; private set; }

    /// <summary>Whether the input looks like the output of etcdctl with <c>--keys-only</c>.</summary>
    public bool MayLackValues { get; private set; }

    /// <summary>Whether <see cref="DumpWriter.CheckText"/> was changed. It is known after the last key.</summary>
    public bool IsGarbled { get; private set; }

    /// <summary>The prefix that the dump was made from; null if it names none, or if several were joined.</summary>
    public ByteString? Prefix { get => _documents == 1 ? field : null; private set; }

    /// <summary>Whether the first bytes of a file are those of a dump or of the output of etcdctl.</summary>
    public static async Task<bool> IsDumpAsync(byte[] head)
    {
        try
        {
            using Stream text = await DecodeAsync(new MemoryStream(head)).ConfigureAwait(false);
            byte[] start = new byte[256];
            int length = await text.ReadAtLeastAsync(start, start.Length, false).ConfigureAwait(false);
            var json = new Utf8JsonReader(start.AsSpan(0, length), isFinalBlock: false, default);
            return json.Read() && json.Read() && json.TokenType == JsonTokenType.PropertyName
                && IsField(json.GetString());
        }
        catch (Exception error) when (error
            is JsonException or InvalidDataException or InvalidOperationException or ArgumentException)
        {
            return false;
        }
    }

    /// <summary>Removes gzip compression and a byte order mark, and converts the text to UTF-8.</summary>
    public static async Task<Stream> DecodeAsync(Stream raw, bool mayBeCompressed = true)
    {
        PipeReader pipe = PipeReader.Create(raw, new StreamPipeReaderOptions(bufferSize: 1 << 16));
        ReadOnlySequence<byte> start = (await pipe.ReadAtLeastAsync(4).ConfigureAwait(false)).Buffer;
        byte[] head = start.Slice(0, Math.Min(4, start.Length)).ToArray();
        Encoding encoding = TextFile.EncodingOf(head);
        pipe.AdvanceTo(start.GetPosition(head.AsSpan().StartsWith(encoding.Preamble) ? encoding.Preamble.Length : 0));
        Stream rest = pipe.AsStream();
        if (mayBeCompressed && head is [0x1f, 0x8b, ..])
            return await DecodeAsync(new GZipStream(rest, CompressionMode.Decompress), false).ConfigureAwait(false);
        Encoding strict = Encoding.GetEncoding(
            encoding.CodePage, EncoderFallback.ExceptionFallback, DecoderFallback.ExceptionFallback);
        // The JSON reader validates UTF-8.
        return encoding is UTF8Encoding ? rest : Encoding.CreateTranscodingStream(rest, strict, Encoding.UTF8);
    }

    /// <summary>Returns the keys in the order of the input.</summary>
    /// <exception cref="InvalidDataException">The input is invalid or truncated.</exception>
    public IEnumerable<KeyValue> Read()
    {
        while (Next() is { } pair)
            yield return pair;
    }

    private static bool IsField(string? name) =>
        name is "format" or "revision" or "keys" or "header" or "kvs" or "more" or "count";

    private static KeyValue Parse(JsonElement entry, bool isEtcdctl)
    {
        // etcdctl omits an empty value.
        ByteString? key = null, value = isEtcdctl ? ByteString.Empty : null;
        long lease = 0;
        foreach (JsonProperty property in entry.EnumerateObject())
        {
            (string name, JsonElement content) = (property.Name, property.Value);
            if (name is "key" or "key_base64")
                key = BytesOf(content, isEtcdctl || name != "key");
            else if (name is "value" or "value_base64")
                value = BytesOf(content, isEtcdctl || name != "value");
            else if (name == "lease")
                lease = isEtcdctl ? content.GetInt64() : Convert.ToInt64(content.GetString(), 16);
            else if (!isEtcdctl)
                throw new FormatException($"unknown field \"{name}\"");
        }
        return key is { IsEmpty: false } && value is not null
            ? new KeyValue { Key = key, Value = value, Lease = lease }
            : throw new FormatException("an entry needs a key and a value");
    }

    private static ByteString BytesOf(JsonElement text, bool isBase64) =>
        text.ValueKind != JsonValueKind.String ? throw new FormatException("keys and values must be JSON strings")
        : !isBase64 ? ByteString.CopyFromUtf8(text.GetString())
        : text.TryGetBytesFromBase64(out byte[]? bytes) ? UnsafeByteOperations.UnsafeWrap(bytes)
        : throw new FormatException("invalid base64");

    private KeyValue? Next()
    {
        try
        {
            while (true)
            {
                if (TryAdvance(out KeyValue? pair))
                {
                    if (pair is not null)
                        return pair;
                }
                else if (_isAtEnd)
                {
                    return _isRecognized ? null : throw new FormatException("the input has no list of keys");
                }
                else
                {
                    Fill();
                }
            }
        }
        catch (Exception error) when (error
            is JsonException or FormatException or InvalidOperationException or ArgumentException or OverflowException)
        {
            throw new InvalidDataException($"{Expected}. At entry {Count + 1}: {error.Message}", error);
        }
    }

    /// <summary>Consumes one token or one whole entry. Returns false if the buffer does not contain it.</summary>
    private bool TryAdvance(out KeyValue? pair)
    {
        pair = null;
        var json = new Utf8JsonReader(_unread.Span, _isAtEnd, _state);
        if (!json.Read())
            return false;
        if (json.CurrentDepth == 0)
        {
            _documents += json.TokenType == JsonTokenType.EndObject ? 1 : 0;
        }
        else if (json is { CurrentDepth: 1, TokenType: JsonTokenType.PropertyName })
        {
            _field = json.GetString()!;
            if (!IsField(_field))
                throw new FormatException($"unknown field \"{_field}\"");
        }
        else if (json.CurrentDepth == 1)
        {
            if (_field == "format" && json.GetString() != DumpWriter.Format)
                throw new FormatException($"unsupported format \"{json.GetString()}\"");
            if (_field == "more" && json.GetBoolean())
                IsPartial = true;
            _declaredCount += _field == "count" && long.TryParse(json.ValueSpan, out long count) ? count : 0;
            _isRecognized |= _field is "keys" or "kvs" && json.TokenType == JsonTokenType.EndArray;
        }
        else if (_field == "header")
        {
            ReadHeader(ref json);
        }
        else if (json.CurrentDepth == 2 && _field is "keys" or "kvs")
        {
            if (!JsonDocument.TryParseValue(ref json, out JsonDocument? entry))
                return false;
            using (entry)
                pair = Parse(entry.RootElement, isEtcdctl: _field == "kvs");
            MayLackValues = (MayLackValues || Count == 0) && _field == "kvs" && pair.Value.IsEmpty;
            Count++;
        }
        (_state, _unread) = (json.CurrentState, _unread[(int)json.BytesConsumed..]);
        return true;
    }

    private void ReadHeader(ref Utf8JsonReader json)
    {
        if (json.TokenType == JsonTokenType.PropertyName)
        {
            _headerField = json.GetString()!;
            // etcdctl prints only its header if there are no keys.
            _isRecognized |= _headerField is not (DumpWriter.CheckField or "prefix" or "prefix_base64");
            return;
        }
        if (_headerField == DumpWriter.CheckField)
            IsGarbled |= json.GetString() != DumpWriter.CheckText;
        else if (_headerField is "prefix" or "prefix_base64")
            Prefix = BytesOf(JsonElement.ParseValue(ref json), isBase64: _headerField != "prefix");
        _headerField = "";
    }

    private void Fill()
    {
        if (_unread.Length == EntryBytesMax)
            throw new FormatException($"an entry exceeds {EntryBytesMax >> 20} MiB");
        if (_unread.Length == _buffer.Length)
            _buffer = new byte[2 * _buffer.Length];
        _unread.CopyTo(_buffer);
        Span<byte> free = _buffer.AsSpan(_unread.Length);
        int read = input.ReadAtLeast(free, free.Length, throwOnEndOfStream: false);
        (_unread, _isAtEnd) = (_buffer.AsMemory(0, _unread.Length + read), read < free.Length);
    }
}
