namespace EtcdNet.Storage;

/// <summary>
/// Thrown when the data directory cannot be used. The message is for the operator. Nothing in the directory was
/// changed.
/// </summary>
public sealed class DataDirectoryException(string message, Exception? inner = null) : Exception(message, inner)
{
    /// <summary>Whether the data is intact, but records that its member was removed from the cluster.</summary>
    public bool IsRemovedMember { get; init; }
}
