namespace EtcdNet.Storage.WriteAhead;

/// <summary>
/// Thrown when synced WAL data is corrupt or missing, or has an unsupported format version. Startup fails, because
/// continuing could lose an acknowledged write or a vote.
/// </summary>
public sealed class WalCorruptedException : Exception
{
    /// <summary>
    /// Creates an exception that names the file, the offset and the problem, and gives recovery advice.
    /// </summary>
    public WalCorruptedException(string file, long offset, string found)
        : base(Describe(file, offset, found)) => (File, Offset) = (file, offset);

    /// <summary>The path of the corrupt file.</summary>
    public string File { get; }

    /// <summary>The byte offset of the corruption.</summary>
    public long Offset { get; }

    private static string Describe(string file, long offset, string found) => found.StartsWith(WalSegmentHeader.OtherVersion, StringComparison.Ordinal)
        ? $"write-ahead log {file} cannot be read: {found}. {RecoveryHints.OtherVersion}"
        : $"write-ahead log {file} is damaged at offset {offset}: {found}. This is corruption, not an interrupted write: the data had been synced. {RecoveryHints.Text}";
}
