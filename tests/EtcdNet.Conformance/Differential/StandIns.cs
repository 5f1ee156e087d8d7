using System.Globalization;
using System.Text;
using Google.Protobuf;
using Google.Protobuf.Collections;
using Google.Protobuf.Reflection;

namespace EtcdNet.Conformance.Differential;

/// <summary>
/// Maps values that a server chose (member and lease IDs, tokens, addresses) to placeholders shared by both servers.
/// Tests write requests and read responses in terms of the placeholders.
/// </summary>
internal sealed class StandIns
{
    private readonly Dictionary<ulong, ulong> _realOf = [];
    private readonly Dictionary<ulong, ulong> _nameOf = [];
    private readonly Dictionary<string, string> _tokenOf = [];
    private readonly List<(string Name, string Real)> _texts = [];

    /// <summary>Registers a placeholder for an ID.</summary>
    public void Add(ulong name, ulong real)
    {
        _realOf[name] = real;
        _nameOf[real] = name;
        // IDs also occur in strings: lock keys end with the lease ID, and alarms in Status contain the member ID.
        Add(name.ToString("x", CultureInfo.InvariantCulture), real.ToString("x", CultureInfo.InvariantCulture));
        Add(name.ToString(CultureInfo.InvariantCulture), real.ToString(CultureInfo.InvariantCulture));
    }

    /// <summary>Registers a placeholder for a token.</summary>
    public void AddToken(string name, string real) => _tokenOf[name] = real;

    /// <summary>Replaces the placeholder in a header value with the real token.</summary>
    public string TokenOf(string header)
    {
        int name = header.LastIndexOf(' ') + 1;
        return _tokenOf.TryGetValue(header[name..], out string? real) ? header[..name] + real : header;
    }

    /// <summary>Registers a placeholder for a string.</summary>
    public void Add(string name, string real) => _texts.Add((name, real));

    /// <summary>Returns a copy of a request with placeholders replaced by real values.</summary>
    public IMessage Outgoing(IMessage request)
    {
        IMessage copy = request.Descriptor.Parser.ParseFrom(request.ToByteArray());
        Walk(copy, _realOf, Outgoing);
        return copy;
    }

    /// <summary>Replaces the placeholders in a string with real values.</summary>
    public string Outgoing(string text) => _texts.Aggregate(text, static (rest, one) => rest.Replace(one.Name, one.Real, StringComparison.Ordinal));

    /// <summary>Replaces the real values in a response with placeholders.</summary>
    public void Incoming(IMessage answer) => Walk(answer, _nameOf, Incoming);

    /// <summary>Replaces the real values in a string with placeholders.</summary>
    public string Incoming(string text) => _texts.Aggregate(text, static (rest, one) => rest.Replace(one.Real, one.Name, StringComparison.Ordinal));

    private static void Walk(IMessage message, Dictionary<ulong, ulong> ids, Func<string, string> texts)
    {
        foreach (FieldDescriptor field in message.Descriptor.Fields.InDeclarationOrder())
        {
            if (field.HasPresence && !field.Accessor.HasValue(message))
                continue;
            object value = field.Accessor.GetValue(message);
            if (value is RepeatedField<string> strings)
                Replace(strings, texts);
            else if (value is RepeatedField<ByteString> keys)
                Replace(keys, key => Changed(key, texts));
            else if (value is System.Collections.IList items)
                WalkAll(items, ids, texts);
            else if (value is IMessage inner)
                Walk(inner, ids, texts);
            else if (Changed(value, ids, texts) is { } changed)
                field.Accessor.SetValue(message, changed);
        }
    }

    private static void WalkAll(System.Collections.IList items, Dictionary<ulong, ulong> ids, Func<string, string> texts)
    {
        foreach (object item in items)
        {
            if (item is IMessage inner)
                Walk(inner, ids, texts);
        }
    }

    private static void Replace<T>(RepeatedField<T> list, Func<T, T> change)
    {
        for (var i = 0; i < list.Count; i++)
            list[i] = change(list[i]);
    }

    // Only lock keys contain a lease ID, which follows a slash.
    private static ByteString Changed(ByteString key, Func<string, string> texts) => key.Length is > 8 and < 100 && key.Span.IndexOf((byte)'/') >= 0
        ? ByteString.CopyFrom(texts(key.ToString(Encoding.Latin1)), Encoding.Latin1)
        : key;

    private static object? Changed(object value, Dictionary<ulong, ulong> ids, Func<string, string> texts) => value switch
    {
        ulong id when ids.TryGetValue(id, out ulong other) => other,
        long id when ids.TryGetValue((ulong)id, out ulong other) => (long)other,
        string { Length: > 0 } text => texts(text),
        ByteString key when Changed(key, texts) is var changed && !ReferenceEquals(changed, key) => changed,
        _ => null,
    };
}
