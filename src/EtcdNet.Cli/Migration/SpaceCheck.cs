using EtcdNet.Core.Options;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Operations.Migration;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;

namespace EtcdNet.Cli.Migration;

/// <summary>Estimates the space of a backup, a conversion and a rollback, none of which deletes anything.</summary>
internal static class SpaceCheck
{
    // etcd preallocates its current and its next WAL file.
    private const long EtcdWalBytes = 2 * 64_000_000;
    private const long OverheadBytes = 1 << 20;

    /// <summary>Returns one message for each volume that is too small.</summary>
    /// <param name="options">The member's directories.</param>
    /// <param name="backupDirectory">The directory of the backup.</param>
    /// <param name="local">The member's status.</param>
    /// <param name="disk">The file system.</param>
    public static IEnumerable<string> Run(MemberOptions options, string backupDirectory, MemberReport local, IDisk disk)
    {
        var location = new MemberLocation(options.DataDirectory, options.LogDirectory);
        // The same keys can take a quarter more in the other format.
        long copy = ((local.Status?.DbSizeInUse ?? 0) * 5 / 4) + OverheadBytes;
        return Find(
            [
                (location.Root, 2 * copy), (location.Log ?? location.Root, EtcdWalBytes),
                .. EtcdImporter.Reserves(options, disk),
                (WriteAccess.NearestExisting(backupDirectory), Math.Max(local.SizeBytes(), copy)),
            ],
            DirectoryOwner.DeviceOf, disk.FreeBytes);
    }

    /// <summary>Adds up the needs of the directories that share a volume.</summary>
    public static IEnumerable<string> Find(
        IEnumerable<(string Directory, long Bytes)> needs, Func<string, ulong> deviceOf, Func<string, long> freeBytes)
    {
        foreach (IGrouping<ulong, (string Directory, long Bytes)> volume in needs.GroupBy(n => deviceOf(n.Directory)))
        {
            (string directory, long needed) = (volume.First().Directory, volume.Sum(static need => need.Bytes));
            if (freeBytes(directory) is var free && free < needed)
            {
                yield return $"{directory} has {Wording.Size(free)} free, but the migration and a rollback need about "
                    + $"{Wording.Size(needed)} on its volume; free some space";
            }
        }
    }
}
