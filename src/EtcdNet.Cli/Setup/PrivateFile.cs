using System.Text;
using EtcdNet.Storage.Disk;

namespace EtcdNet.Cli.Setup;

/// <summary>Writes files atomically and durably. Only the owner can read them and their new directories.</summary>
internal static class PrivateFile
{
    /// <summary>Writes a text and a final line break.</summary>
    public static void Write(string path, string text) => Write(path, Encoding.UTF8.GetBytes(text + "\n"));

    /// <summary>Writes bytes.</summary>
    public static void Write(string path, byte[] bytes)
    {
        FileDisk disk = FileDisk.Create();
        path = Path.GetFullPath(path);
        disk.CreateDirectoryWithParents(Path.GetDirectoryName(path)!);
        disk.Replace(path, bytes);
    }
}
