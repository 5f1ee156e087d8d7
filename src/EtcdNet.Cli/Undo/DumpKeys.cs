using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Storage.Progress;
using EtcdNet.Storage.Snapshots;
using Google.Protobuf;

namespace EtcdNet.Cli.Undo;

/// <summary>The keys of a dump in order. The whole input is checked first, and only its end names its prefix.</summary>
internal sealed class DumpKeys : IDisposable
{
    private readonly KeySorter _sorter = new();
    private ByteString? _first;
    private ByteString? _last;

    /// <summary>What is known about the input, after <see cref="CollectAsync"/>.</summary>
    public DumpReader Input { get; private set; } = null!;

    /// <summary>Reads the input to its end.</summary>
    /// <exception cref="InvalidDataException">The input is invalid or truncated.</exception>
    public async Task CollectAsync(Stream raw, ProgressMeter progress)
    {
        progress.Begin("reading the input");
        using Stream input = await DumpReader.DecodeAsync(raw).ConfigureAwait(false);
        Input = new DumpReader(input);
        foreach (KeyValue pair in Input.Read())
        {
            _sorter.Add(pair);
            progress.Add(pair.Key.Length + pair.Value.Length);
        }
        foreach ((KeyValue pair, bool isRepeated) in _sorter.Read())
        {
            if (isRepeated)
                throw new InvalidDataException($"the input repeats the key {pair.Key.ToStringUtf8()}");
            (_first, _last) = (_first ?? pair.Key, pair.Key);
        }
    }

    /// <summary>Returns the keys that have one prefix, with another prefix in its place.</summary>
    public IEnumerable<KeyValue> Read(ByteString from, ByteString to)
    {
        foreach ((KeyValue pair, _) in _sorter.Read())
        {
            if (!pair.Key.Span.StartsWith(from.Span))
                continue;
            byte[] key = [.. to.Span, .. pair.Key.Span[from.Length..]];
            pair.Key = UnsafeByteOperations.UnsafeWrap(key);
            yield return pair;
        }
    }

    /// <summary>Returns a key that does not have a prefix, or null.</summary>
    public ByteString? FindOutside(ByteString prefix) =>
        Array.Find([_first, _last], key => key is not null && !key.Span.StartsWith(prefix.Span));

    /// <summary>Returns why a key with a prefix may have existed although the input lacks it, or null.</summary>
    /// <param name="prefix">The prefix.</param>
    /// <param name="stated">The prefix of the input according to the user, for an input that names none.</param>
    public string? FindGap(ByteString prefix, ByteString? stated = null) =>
        Input.IsPartial ? "it was read with a limit or filtered"
        : (Input.Prefix ?? stated) is not { } own ? "it does not name the prefix that it was made from"
        : !prefix.Span.StartsWith(own.Span) ? $"it was made from the prefix {own.ToStringUtf8()}"
        : FindOutside(own) is { } key ? $"its key {key.ToStringUtf8()} is outside its prefix {own.ToStringUtf8()}"
        : null;

    public void Dispose() => _sorter.Dispose();
}
