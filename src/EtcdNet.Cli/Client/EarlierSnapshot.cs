using EtcdNet.Storage.Bolt;
using EtcdNet.Storage.Progress;
using EtcdNet.Storage.Snapshots;

namespace EtcdNet.Cli.Client;

/// <summary>
/// The file that a download replaces. If it has a higher revision, it may be the only copy of lost writes. The cluster
/// may also have been started empty on purpose, and then its backups must continue, so both files are kept.
/// </summary>
internal static class EarlierSnapshot
{
    /// <summary>Returns the revision of a file; 0 if it is missing or is not a snapshot.</summary>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static long RevisionOf(string path, ProgressMeter? progress)
    {
        // Replacing a link does not change its target.
        if (new FileInfo(path) is not { Exists: true, Length: > 0, LinkTarget: null } info)
            return 0;
        try
        {
            using SnapshotFile file = Open(info, progress);
            var reader = new EtcdDatabaseReader(file.BeginPass("reading the earlier file"));
            return Math.Max(reader.MeasureKeys().Revision, reader.ReadState().Small.CompactRevision);
        }
        catch (InvalidDataException)
        {
            return 0;
        }
    }

    /// <summary>Gives a file an unused name that shows its revision, and returns that name.</summary>
    public static string Keep(string path, long revision)
    {
        string kept = $"{path}.revision-{revision}";
        for (int copy = 2; Path.Exists(kept); copy++)
            kept = $"{path}.revision-{revision}.{copy}";
        File.Move(path, kept);
        return kept;
    }

    // A compressed file needs space for its content, which either directory may lack.
    private static SnapshotFile Open(FileInfo file, ProgressMeter? progress)
    {
        try
        {
            return SnapshotInput.Open(file.FullName, file.DirectoryName!, progress);
        }
        catch (IOException)
        {
            return SnapshotInput.Open(file.FullName, Path.GetTempPath(), progress);
        }
    }
}
