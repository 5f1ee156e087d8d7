namespace EtcdNet.Storage.Disk;

/// <summary>
/// Thrown when a disk modification fails. The process must exit: earlier writes may or may not be durable, and only
/// recovery can find out.
/// </summary>
public sealed class DiskFailedException : IOException
{
    /// <summary>Creates an exception that names the operation, the file and the operating system's error.</summary>
    public DiskFailedException(string operation, string path, string reason, Exception? inner = null)
        : base($"{operation} of {path} failed: {reason}; stopping: the on-disk state is unknown", inner)
    {
        Operation = operation;
        Reason = reason;
        Path = path;
    }

    /// <summary>The operation that failed first.</summary>
    public string Operation { get; }

    /// <summary>The operating system's error message.</summary>
    public string Reason { get; }

    /// <summary>A description of the failure that omits its consequences for the member.</summary>
    public string Summary => $"{Operation} of {Path} failed: {Reason}";

    /// <summary>The path of the affected file.</summary>
    public string Path { get; }
}
