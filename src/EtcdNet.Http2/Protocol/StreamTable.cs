using System.Diagnostics.CodeAnalysis;

namespace EtcdNet.Http2.Protocol;

/// <summary>The open streams of a connection, and some that have ended, for the next ones. Any thread.</summary>
internal sealed class StreamTable
{
    private const int SparesMax = 64;

    private readonly Lock _gate = new();
    private readonly Dictionary<int, Http2Stream> _open = [];
    private readonly Stack<Http2Stream> _spares = new();
    private int _count;

    public int Count => Volatile.Read(ref _count);

    public Http2Stream[] All
    {
        get
        {
            lock (_gate)
                return [.. _open.Values];
        }
    }

    public bool TryFind(int id, [NotNullWhen(true)] out Http2Stream? stream)
    {
        lock (_gate)
            return _open.TryGetValue(id, out stream);
    }

    public void Add(int id, Http2Stream stream)
    {
        lock (_gate)
        {
            _open.Add(id, stream);
            _count = _open.Count;
        }
    }

    /// <summary>A stream that has ended, to begin another one with.</summary>
    public bool TryTakeSpare([NotNullWhen(true)] out Http2Stream? stream)
    {
        lock (_gate)
            return _spares.TryPop(out stream);
    }

    /// <summary>Removes one that has ended, and keeps it for others if it is free; gives how many are left.</summary>
    public int Remove(Http2Stream stream, bool isFree)
    {
        lock (_gate)
        {
            _open.Remove(stream.Id);
            if (isFree && _spares.Count < SparesMax)
                _spares.Push(stream);
            // A full fence: either the caller sees next that the connection is closing, or whoever closes it sees this.
            Interlocked.Exchange(ref _count, _open.Count);
            return _open.Count;
        }
    }

    /// <summary>Lets the spare ones go: an idle connection holds nothing.</summary>
    public void DropSpares()
    {
        lock (_gate)
            _spares.Clear();
    }
}
