namespace EtcdNet.Conformance.Crash;

/// <summary>Measures the progress of a program that fills a directory.</summary>
internal static class BytesOnDisk
{
    /// <summary>Returns the total size of the files in a directory, or -1 if it does not exist.</summary>
    public static long Of(string directory)
    {
        try
        {
            return Directory.Exists(directory) ? new DirectoryInfo(directory).EnumerateFiles("*", SearchOption.AllDirectories).Sum(static file => file.Length) : -1;
        }
        catch (IOException)
        {
            return -1; // A file or directory was renamed during the scan.
        }
    }
}
