namespace EtcdNet.Storage;

/// <summary>
/// Thrown when the data directory cannot be used. The message is for the operator. Nothing in the directory was
/// changed.
/// </summary>
public sealed class DataDirectoryException(string message, Exception? inner = null) : Exception(message, inner);
