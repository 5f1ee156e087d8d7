using System.Runtime.InteropServices;
using EtcdNet.Cli.Terminal;
using Microsoft.Win32.SafeHandles;

namespace EtcdNet.Cli.Commands;

/// <summary>
/// Gives the files that a command created as root to the owner of their directory, so that the server can open them.
/// The commands cannot switch to that user instead, who may have no access to the snapshot or the export's target.
/// Only for root on Linux does it change anything.
/// </summary>
/// <remarks>
/// That user can replace any entry meanwhile. Each is therefore examined and changed through one descriptor, and links
/// are left alone, except in the paths that the operator gave.
/// </remarks>
internal static partial class FileOwnership
{
    private const int PathOnly = 0x200000;
    private const int EmptyPath = 0x1000;
    private const uint WantsBasics = 0x7ff;
    private const int TypeMask = 0xf000, DirectoryType = 0x4000, FileType = 0x8000;

    private static readonly string[] s_logNames = ["wal", "owner", "lock", "EtcdNet.wal"];

    private static bool Applies => OperatingSystem.IsLinux() && Environment.IsPrivilegedProcess;

    private static int NoFollow =>
        RuntimeInformation.ProcessArchitecture is Architecture.Arm or Architecture.Arm64 or Architecture.Ppc64le
            ? 0x8000
            : 0x20000;

    /// <summary>Keeps the owner of an existing member. Even reading a member can create files.</summary>
    public static void Keep(string data, string? log, TextWriter warnings)
    {
        try
        {
            string member = Path.Combine(data, "member");
            Give(member, names: null, withContents: true, NoFollow);
            if (Applies && new FileInfo(member).LinkTarget is not null)
                warnings.WriteLine($"Warning: {member} is a link. Give any new files in it to the server's user.");
            if (log is not null)
                Give(log, s_logNames, withContents: true);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // This also runs after a failure, which it must not hide.
            warnings.WriteLine($"Warning: {error.Message}");
        }
    }

    /// <summary>Gives a new member to the owner of its directory or, if that is root, of the parent.</summary>
    /// <exception cref="IOException">An owner cannot be changed.</exception>
    public static void Assign(string data, string? log, TextWriter warnings)
    {
        AssignIn(data, ["member", "fixtures"]);
        if (log is not null)
            AssignIn(log, s_logNames);

        void AssignIn(string path, string[] names)
        {
            path = Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));
            Give(Path.GetDirectoryName(path) ?? path, [Path.GetFileName(path)], withContents: false);
            if (Applies && !Give(path, names, withContents: true))
            {
                warnings.WriteLine($"Warning: {path} belongs to root. If the server runs as another user, run: "
                    + $"chown -R USER: {NextStep.Quote(path)}");
            }
        }
    }

    /// <summary>Gives some or all entries to a directory's owner. Returns false if that is root or unknown.</summary>
    private static bool Give(string directory, string[]? names, bool withContents, int flags = 0)
    {
        if (!Applies)
            return false;
        using SafeFileHandle? handle = Open(directory, PathOnly | flags, out Status owner);
        if (handle is null || owner.User == 0 || (owner.Mode & TypeMask) != DirectoryType)
            return false;
        Visit(handle, names);
        return true;

        void Visit(SafeFileHandle parent, string[]? selected)
        {
            string place = $"/proc/self/fd/{parent.DangerousGetHandle()}";
            foreach (string name in selected ?? Directory.GetFileSystemEntries(place))
            {
                using SafeFileHandle? entry = Open(Path.Combine(place, name), PathOnly | NoFollow, out Status status);
                int type = status.Mode & TypeMask;
                if (entry is null || !(type == DirectoryType || (type == FileType && status.Links == 1)))
                    continue;
                if (type == DirectoryType && withContents)
                    Visit(entry, selected: null);
                if (status.User == 0 && SetOwner(entry, "", owner.User, owner.Group, EmptyPath) != 0)
                {
                    string reason = Marshal.GetLastPInvokeErrorMessage();
                    throw new IOException($"cannot give the new files in {directory} to user {owner.User}: {reason}. "
                        + "Change their owner before you start the server");
                }
            }
        }
    }

    private static SafeFileHandle? Open(string path, int flags, out Status status)
    {
        status = default;
        int descriptor = OpenPath(path, flags);
        if (descriptor < 0)
            return null;
        var handle = new SafeFileHandle(descriptor, ownsHandle: true);
        if (GetStatus(handle, "", EmptyPath, WantsBasics, out status) == 0)
            return handle;
        handle.Dispose();
        return null;
    }

    [LibraryImport("libc", EntryPoint = "open", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int OpenPath(string path, int flags);

    [LibraryImport("libc", EntryPoint = "statx", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int GetStatus(SafeFileHandle file, string path, int flags, uint mask, out Status status);

    [LibraryImport("libc", EntryPoint = "fchownat", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int SetOwner(SafeFileHandle file, string path, uint user, uint group, int flags);

    /// <summary>A part of <c>struct statx</c>, which is the same on all architectures.</summary>
    [StructLayout(LayoutKind.Explicit, Size = 256)]
    private struct Status
    {
        [FieldOffset(16)] public uint Links;
        [FieldOffset(20)] public uint User;
        [FieldOffset(24)] public uint Group;
        [FieldOffset(28)] public ushort Mode;
    }
}
