namespace EtcdNet.Operations.Backups;

/// <summary>A backup destination has no space for a file. Deleting old backups may help.</summary>
/// <param name="message">The destination and the shortage.</param>
/// <param name="inner">The error of the file system or object store, if any.</param>
public sealed class DestinationFullException(string message, Exception? inner = null) : IOException(message, inner);
