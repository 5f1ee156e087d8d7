namespace EtcdNet.Operations.Backups;

/// <summary>
/// Describes, in constant space, log files of one chain that were written between two backups. The same backups need
/// all of them. Files can be added in any order.
/// </summary>
internal sealed class LogSpan(ArchiveFileName initial)
{
    private ulong _weight = WeightOf(initial.First, initial.Last);

    public ArchiveFileName First { get; private set; } = initial;

    public ArchiveFileName Last { get; private set; } = initial;

    /// <summary>The latest file that is not dated in the future, or null.</summary>
    public ArchiveFileName? LatestPast { get; set; }

    public int Count { get; private set; } = 1;

    /// <summary>Whether a checksum of the index ranges shows neither a gap nor an overlap.</summary>
    public bool IsContiguous => _weight == WeightOf(First.First, Last.Last);

    public void Add(ArchiveFileName file)
    {
        Count++;
        _weight = unchecked(_weight + WeightOf(file.First, file.Last));
        if (ArchiveFileName.Compare(file, First) < 0)
            First = file;
        if (ArchiveFileName.Compare(file, Last) > 0)
            Last = file;
    }

    // The weights of adjacent ranges add up to that of their union. With plain lengths, an overlap would hide a gap of
    // the same length.
    private static ulong WeightOf(ulong first, ulong last) => unchecked(((last + 1) * (last + 1)) - (first * first));
}
