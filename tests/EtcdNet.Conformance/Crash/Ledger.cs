using System.Collections.Concurrent;
using System.Globalization;
using Google.Protobuf;

namespace EtcdNet.Conformance.Crash;

/// <summary>
/// A write in the kill test. It sets several keys to one value, or deletes them, in a single revision.
/// </summary>
/// <param name="Id">A number that is unique within the run. The value starts with it.</param>
/// <param name="Keys">The keys, each used by only one client.</param>
/// <param name="IsDelete">Whether the keys are deleted.</param>
/// <param name="Lease">The lease to attach, or 0 for none.</param>
/// <param name="ValueBytes">The minimum length of the value.</param>
internal sealed record Write(long Id, string[] Keys, bool IsDelete, long Lease = 0, int ValueBytes = 0)
{
    /// <summary>An extra key that a delete writes, so that it always creates a revision.</summary>
    public string Marker => $"marker/{Keys[0].Split('/')[1]}";

    /// <summary>The keys that are put.</summary>
    public IReadOnlyList<string> Puts => IsDelete ? [Marker] : Keys;

    /// <summary>The value that is put.</summary>
    public ByteString Value => ByteString.CopyFromUtf8(Id.ToString(CultureInfo.InvariantCulture).PadRight(ValueBytes, '.'));
}

/// <summary>
/// Records the clients' view of a round: acknowledged writes with their revisions, and writes whose outcome is unknown
/// because the server was killed. Thread-safe.
/// </summary>
internal sealed class Ledger
{
    private readonly ConcurrentDictionary<long, Write> _acknowledged = new();
    private readonly ConcurrentBag<Write> _open = [];
    private readonly ConcurrentBag<HashNote> _hashes = [];
    private long _highest = 1;
    private int _count;

    /// <summary>The acknowledged writes by revision.</summary>
    public IReadOnlyDictionary<long, Write> Acknowledged => _acknowledged;

    /// <summary>The writes that got no response. Each was applied either fully or not at all.</summary>
    public IReadOnlyCollection<Write> Open => _open;

    /// <summary>The hashes that the server returned before it was killed.</summary>
    public IReadOnlyCollection<HashNote> Hashes => _hashes;

    /// <summary>Number of acknowledged writes.</summary>
    public int Count => Volatile.Read(ref _count);

    /// <summary>The highest acknowledged revision.</summary>
    public long HighestRevision => Interlocked.Read(ref _highest);

    /// <summary>The revision of the requested compaction, or 0 for none.</summary>
    public long CompactionAsked { get; set; }

    /// <summary>Whether the physical compaction was acknowledged.</summary>
    public bool CompactionDone { get; set; }

    /// <summary>Records an acknowledged write and asserts that its revision is unique.</summary>
    public void Acknowledge(Write write, long revision)
    {
        Assert.True(_acknowledged.TryAdd(revision, write), $"revision {revision} was given to two writes");
        InterlockedMax(revision);
        Interlocked.Increment(ref _count);
    }

    /// <summary>Records a write that got no response.</summary>
    public void LeaveOpen(Write write) => _open.Add(write);

    public void Note(HashNote note) => _hashes.Add(note);

    private void InterlockedMax(long revision)
    {
        long seen = Interlocked.Read(ref _highest);
        while (revision > seen)
            seen = Interlocked.CompareExchange(ref _highest, revision, seen) is var now && now == seen ? revision : now;
    }
}

/// <summary>The HashKV result for a revision.</summary>
internal sealed record HashNote(long Revision, uint Hash, long CompactRevision);
