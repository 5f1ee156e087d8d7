namespace EtcdNet.Storage.Faster;

/// <summary>
/// Thrown when the files of the revision store are corrupt. The checkpoint is unusable, but an older one may be intact.
/// </summary>
public sealed class StoreCorruptedException(string file, long offset, string found)
    : Exception($"store file {file} is damaged at offset {offset}: {found}")
{
    /// <summary>The path of the corrupt file.</summary>
    public string File { get; } = file;

    /// <summary>The byte offset of the corruption.</summary>
    public long Offset { get; } = offset;
}
