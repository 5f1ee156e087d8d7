using System.Buffers.Text;
using System.Text;
using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Api.V2;

/// <summary>
/// Walks through the JSON of an event or an error. Each part is some <see cref="Markup"/> followed by the contents of a
/// string, which the caller escapes. It serves one walk at a time.
/// </summary>
/// <param name="now">The time from which a TTL counts, in Unix nanoseconds.</param>
internal sealed class EventParts(long now)
{
    /// <summary>The most markup in one part.</summary>
    public const int MarkupBytesMax = 320;

    private const long NanosecondsPerSecond = 1_000_000_000;

    private readonly byte[] _markup = new byte[MarkupBytesMax];
    private int _length;
    private bool _hasFields;

    /// <summary>The UTF-8 that precedes the current string.</summary>
    public ReadOnlySpan<byte> Markup => _markup.AsSpan(0, _length);

    /// <summary>Returns the parts of an error, given its fields before the cause.</summary>
    public IEnumerable<ReadOnlyMemory<char>> OfError(string head, string cause, ulong index)
    {
        _length = Encoding.UTF8.GetBytes(head, _markup);
        Add(",\"cause\":\""u8);
        yield return EventWriter.WithoutPrefix(cause);
        Begin("\",\"index\":"u8);
        Add(index);
        Add("}\n"u8);
        yield return default;
    }

    /// <summary>Returns the parts of an event.</summary>
    public IEnumerable<ReadOnlyMemory<char>> Of(V2Event change)
    {
        Begin("{\"action\":\""u8);
        yield return change.Action.AsMemory();
        Begin("\""u8);
        // Not recursive, because a tree imported from etcd can be deeper than the stack allows.
        Stack<(V2Node Directory, int Next)>? parents = null;
        for (int root = 0; root < 2; root++)
        {
            if ((root == 0 ? change.Node : change.PrevNode) is not { } node)
                continue;
            Add(root == 0 ? ",\"node\":"u8 : ",\"prevNode\":"u8);
            for (int next = 0; ;)
            {
                if (next == 0)
                {
                    Add("{"u8);
                    _hasFields = false;
                    if (EventWriter.WithoutPrefix(node.Key) is { Length: > 0 } key)
                    {
                        AddField("\"key\":\""u8);
                        yield return key;
                        Begin("\""u8);
                    }
                    if (node.HasValue)
                    {
                        AddField("\"value\":\""u8);
                        yield return node.Value.AsMemory();
                        Begin("\""u8);
                    }
                    AddAttributes(node);
                }
                bool isOpen = next < node.Nodes.Count;
                if (isOpen)
                {
                    AddField(next == 0 ? "\"nodes\":["u8 : ""u8);
                    (parents ??= new()).Push((node, next + 1));
                    (node, next) = (node.Nodes[next], 0);
                }
                else
                    Close(node);
                // The next string can be many nodes away.
                if (_length > MarkupBytesMax / 4)
                {
                    yield return default;
                    _length = 0;
                }
                if (isOpen)
                    continue;
                if (parents is not { Count: > 0 })
                    break;
                (node, next) = parents.Pop();
                _hasFields = true;
            }
        }
        Add("}\n"u8);
        yield return default;
    }

    private void AddAttributes(V2Node node)
    {
        if (node.Dir)
            AddField("\"dir\":true"u8);
        if (node.Expiration == 0)
            return;
        AddField("\"expiration\":"u8);
        _length += GoJson.FormatTime(node.Expiration, _markup.AsSpan(_length));
        // Round the TTL as etcd does: add a second for any remainder, even a negative one.
        (long seconds, long remainder) = Math.DivRem(unchecked(node.Expiration - now), NanosecondsPerSecond);
        long ttl = remainder == 0 ? seconds : seconds + 1;
        if (ttl == 0)
            return;
        AddField(ttl < 0 ? "\"ttl\":-"u8 : "\"ttl\":"u8);
        Add((ulong)Math.Abs(ttl));
    }

    private void Close(V2Node node)
    {
        if (node.Nodes.Count > 0)
            Add("]"u8);
        if (node.ModifiedIndex != 0)
        {
            AddField("\"modifiedIndex\":"u8);
            Add(node.ModifiedIndex);
        }
        if (node.CreatedIndex != 0)
        {
            AddField("\"createdIndex\":"u8);
            Add(node.CreatedIndex);
        }
        Add("}"u8);
    }

    private void Begin(ReadOnlySpan<byte> markup)
    {
        _length = 0;
        Add(markup);
    }

    private void AddField(ReadOnlySpan<byte> markup)
    {
        if (_hasFields)
            _markup[_length++] = (byte)',';
        _hasFields = true;
        Add(markup);
    }

    private void Add(ReadOnlySpan<byte> markup)
    {
        markup.CopyTo(_markup.AsSpan(_length));
        _length += markup.Length;
    }

    private void Add(ulong number)
    {
        Utf8Formatter.TryFormat(number, _markup.AsSpan(_length), out int written);
        _length += written;
    }
}
