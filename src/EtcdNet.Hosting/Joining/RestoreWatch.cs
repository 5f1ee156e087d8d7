using EtcdNet.Operations.Joining;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Hosting.Joining;

/// <summary>Watches the data directory of a waiting member, into which the operator may restore a backup.</summary>
internal static class RestoreWatch
{
    private static readonly TimeSpan s_pause = TimeSpan.FromSeconds(1);

    /// <summary>Waits while a restore is writing, and returns whether the directory then holds a member.</summary>
    public static async Task<bool> HasMemberAsync(
        string directory, Action<JoinStep.Wait> report, CancellationToken cancellation)
    {
        for (bool hadMember = false; ;)
        {
            bool hasMember = HasMember(directory, out string? obstacle);
            if (obstacle is not null)
                report(EmptyStart.Restoring(obstacle));
            // A restore changes the owner of its files last, so they must have been there for one round.
            else if (!hasMember || hadMember)
                return hasMember;
            hadMember = hasMember;
            await Task.Delay(s_pause, cancellation).ConfigureAwait(false);
        }
    }

    private static bool HasMember(string directory, out string? obstacle)
    {
        obstacle = null;
        try
        {
            FileDisk disk = FileDisk.Create();
            if (disk.DirectoryExists(Path.Combine(directory, DirectoryLayout.RestoreName)))
                obstacle = "a restore is running, or was interrupted and must be repeated";
            return obstacle is null && DataDirectory.HasMember(disk, directory);
        }
        catch (Exception error) when (error is DataDirectoryException or IOException or UnauthorizedAccessException)
        {
            obstacle = error.Message;
            return false;
        }
    }
}
