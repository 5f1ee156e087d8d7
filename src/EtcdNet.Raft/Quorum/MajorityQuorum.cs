namespace EtcdNet.Raft.Quorum;

/// <summary>Outcome of a vote.</summary>
public enum VoteResult
{
    /// <summary>The outcome depends on votes that have not arrived yet.</summary>
    Pending = 1,

    /// <summary>Enough voters rejected the request that it can no longer win.</summary>
    Lost = 2,

    /// <summary>A quorum granted its votes.</summary>
    Won = 3,
}

/// <summary>Provides the highest log index that each voter has acknowledged.</summary>
public interface IAcknowledged
{
    /// <summary>Gets a voter's acknowledged index. Returns false for an unknown voter, which counts as 0.</summary>
    bool TryGet(ulong id, out ulong index);
}

/// <summary>
/// A set of voters that decides by majority. The empty set wins every vote and commits every index, so it has no effect
/// in a joint quorum.
/// </summary>
public sealed class MajorityQuorum
{
    private const int MaxOnStack = 16;

    private readonly ulong[] _ids;

    /// <summary>Creates a quorum from distinct IDs in any order.</summary>
    public MajorityQuorum(IEnumerable<ulong> ids)
    {
        _ids = [.. ids];
        Array.Sort(_ids);
    }

    /// <summary>The quorum with no voters.</summary>
    public static MajorityQuorum Empty { get; } = new([]);

    /// <summary>The voters, ascending.</summary>
    public ReadOnlySpan<ulong> Ids => _ids;

    /// <summary>Number of voters.</summary>
    public int Count => _ids.Length;

    /// <summary>True when <paramref name="id"/> is a voter.</summary>
    public bool Contains(ulong id) => Array.BinarySearch(_ids, id) >= 0;

    /// <summary>The highest index that a majority has acknowledged; <see cref="ulong.MaxValue"/> for the empty set.</summary>
    public ulong Committed<T>(T acknowledged)
        where T : IAcknowledged
    {
        var n = _ids.Length;
        if (n == 0)
            return ulong.MaxValue;
        var sorted = n <= MaxOnStack ? stackalloc ulong[n] : new ulong[n];
        for (var i = 0; i < n; i++)
            sorted[i] = acknowledged.TryGet(_ids[i], out var index) ? index : 0;
        sorted.Sort();

        // A majority (n / 2 + 1) of the voters has at least this index.
        return sorted[n - ((n / 2) + 1)];
    }

    /// <summary>Tallies votes. Voters that are absent from <paramref name="votes"/> have not voted yet.</summary>
    public VoteResult Vote(IReadOnlyDictionary<ulong, bool> votes)
    {
        ArgumentNullException.ThrowIfNull(votes);
        if (_ids.Length == 0)
            return VoteResult.Won;
        var (granted, missing) = (0, 0);
        foreach (var id in _ids)
        {
            if (!votes.TryGetValue(id, out var yes))
                missing++;
            else if (yes)
                granted++;
        }

        var needed = (_ids.Length / 2) + 1;
        if (granted >= needed)
            return VoteResult.Won;
        return granted + missing >= needed ? VoteResult.Pending : VoteResult.Lost;
    }

    /// <summary>Formats the quorum for logs: <c>(1 2 3)</c>.</summary>
    public override string ToString() => $"({string.Join(' ', _ids)})";
}
