namespace EtcdNet.StateMachine.Mvcc.Index;

/// <summary>The lowest and the highest create revision of some keys.</summary>
internal readonly record struct CreateBounds(long Min, long Max)
{
    public static CreateBounds Empty => new(long.MaxValue, long.MinValue);

    public CreateBounds With(CreateBounds other) => new(Math.Min(Min, other.Min), Math.Max(Max, other.Max));

    public bool Overlaps(CreateBounds other) => Min <= other.Max && other.Min <= Max;

    public bool Contains(CreateBounds other) => Min <= other.Min && other.Max <= Max;
}

/// <summary>
/// Caches the bounds of the live keys below a page. A published page and the pages below it never change, so an entry
/// is valid until the page's number is reused, which gives the page another birth. Takes at most 224 KiB. Thread-safe.
/// </summary>
internal sealed class CreateBoundsCache
{
    private readonly Entry?[] _entries = new Entry[4096];

    public CreateBounds? Find(int page, long birth) =>
        Volatile.Read(ref _entries[page % _entries.Length]) is { } entry && (entry.Page, entry.Birth) == (page, birth)
            ? entry.Bounds
            : null;

    public void Keep(int page, long birth, CreateBounds bounds) =>
        Volatile.Write(ref _entries[page % _entries.Length], new Entry(page, birth, bounds));

    private sealed record Entry(int Page, long Birth, CreateBounds Bounds);
}
