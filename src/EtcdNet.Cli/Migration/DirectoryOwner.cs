using System.Runtime.InteropServices;

namespace EtcdNet.Cli.Migration;

/// <summary>
/// Lets root work on a data directory as the directory's owner. New files then have the right owner even after an
/// interruption, and links in the directory cannot redirect root's writes. For other users it changes nothing.
/// </summary>
internal sealed partial class DirectoryOwner
{
    private const int CurrentDirectory = -100;
    private const int DoNotFollowLink = 0x100;
    private const uint WantsUserAndGroup = 0x18;

    // The size of struct statx and the positions of stx_uid and stx_gid, in 32-bit words, on all architectures.
    private const int StatusWords = 64;
    private const int UserWord = 5;
    private const int GroupWord = 6;

    // The position of stx_dev_major, which stx_dev_minor follows.
    private const int DeviceWord = 34;

    private static readonly string[] s_serverDirectories = ["member", "fixtures"];

    private readonly uint _user;
    private readonly uint _group;

    /// <exception cref="MigrationException">The owner is unknown, or does not own the member.</exception>
    public unsafe DirectoryOwner(string directory)
    {
        if (!Environment.IsPrivilegedProcess)
            return;
        if (!OperatingSystem.IsLinux())
            throw new MigrationException($"run this command as the owner of {directory}");
        uint* status = stackalloc uint[StatusWords];
        Check(GetStatus(CurrentDirectory, directory, 0, WantsUserAndGroup, status), $"read the owner of {directory}");
        (_user, _group) = (status[UserWord], status[GroupWord]);
        // A volume's top directory often belongs to root, while the server's user owns what it created there.
        // Only fixtures exists throughout a conversion.
        foreach (string name in s_serverDirectories)
        {
            string path = Path.Combine(directory, name);
            if (GetStatus(CurrentDirectory, path, DoNotFollowLink, WantsUserAndGroup, status) != 0)
                continue;
            if (_user == 0)
            {
                (_user, _group) = (status[UserWord], status[GroupWord]);
            }
            else if (name == "member" && status[UserWord] != _user)
            {
                // The directory's owner could not read the member, and would create files that the server cannot use.
                throw new MigrationException(
                    $"{path} belongs to user {status[UserWord]}, but {directory} belongs to user {_user}; "
                    + "make the server's user the owner of both");
            }
        }
    }

    /// <summary>Returns a number that identifies the volume of a path; 0 if it is unknown.</summary>
    public static unsafe ulong DeviceOf(string path)
    {
        uint* status = stackalloc uint[StatusWords];
        return OperatingSystem.IsLinux() && GetStatus(CurrentDirectory, path, 0, 0, status) == 0
            ? ((ulong)status[DeviceWord] << 32) | status[DeviceWord + 1]
            : 0;
    }

    /// <summary>Runs an action with the owner's identity, which applies to the whole process meanwhile.</summary>
    public void Run(Action action)
    {
        if (_user == 0)
        {
            action();
            return;
        }
        uint ownGroup = GetGroup();
        Check(SetGroup(_group), $"switch to group {_group}");
        try
        {
            Check(SetUser(_user), $"switch to user {_user}");
            action();
        }
        finally
        {
            Check(SetUser(0), "switch back to root");
            Check(SetGroup(ownGroup), $"switch back to group {ownGroup}");
        }
    }

    private static void Check(int result, string purpose)
    {
        if (result != 0)
            throw new MigrationException($"cannot {purpose}: {Marshal.GetLastPInvokeErrorMessage()}");
    }

    [LibraryImport("libc", EntryPoint = "statx", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static unsafe partial int GetStatus(int directory, string path, int flags, uint mask, uint* status);

    [LibraryImport("libc", EntryPoint = "getegid")]
    private static partial uint GetGroup();

    [LibraryImport("libc", EntryPoint = "setegid", SetLastError = true)]
    private static partial int SetGroup(uint group);

    [LibraryImport("libc", EntryPoint = "seteuid", SetLastError = true)]
    private static partial int SetUser(uint user);
}
