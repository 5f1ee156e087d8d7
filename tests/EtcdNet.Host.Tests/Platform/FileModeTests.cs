using System.Runtime.Versioning;
using System.Text.Json;
using EtcdNet.Configuration.Options;
using EtcdNet.Observability;
using EtcdNet.Observability.Logging;
using EtcdNet.Platform;
using Serilog.Events;

namespace EtcdNet.Host.Tests.Platform;

/// <summary>Tests the permissions of files and directories.</summary>
[SupportedOSPlatform("linux")]
public sealed class FileModeTests : IDisposable
{
    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("etcdnet-mode-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Theory]
    [InlineData(0x1C0, null)] // 0700
    [InlineData(0x140, null)] // 0500
    [InlineData(0x1ED, "drwxr-xr-x")] // 0755
    [InlineData(0x1E8, "drwxr-x---")] // 0750
    [InlineData(0x3FF, "dtrwxrwxrwx")] // 1777
    public void A_directory_that_others_may_use_is_warned_of_with_etcds_text(int mode, string? shown)
    {
        string path = At("data");
        Directory.CreateDirectory(path);
        File.SetUnixFileMode(path, (UnixFileMode)mode);
        using var output = new StringWriter();
        using (ServerLog log = ServerLog.ToWriter(output, LogEventLevel.Information))
        {
            DirectoryMode.WarnIfPermissive(path, log.Logger);
            DirectoryMode.WarnIfPermissive(At("absent"), log.Logger);
        }
        if (shown is null)
        {
            Assert.Equal("", output.ToString());
        }
        else
        {
            JsonElement line = JsonElement.Parse(output.ToString());
            Assert.Equal(("warn", "check file permission"), (line.GetProperty("level").GetString(), line.GetProperty("msg").GetString()));
            Assert.Equal(
                $"directory \"{path}\" exist, but the permission is \"{shown}\". The recommended permission is \"-rwx------\" to prevent possible unprivileged access to the data",
                line.GetProperty("error").GetString());
        }
    }

    [Fact]
    public void A_new_log_is_for_its_owner_and_one_that_is_there_keeps_its_mode()
    {
        string path = At("etcd.log");
        LogFile.Append(path).Dispose();
        Assert.Equal(Private, File.GetUnixFileMode(path));
        File.SetUnixFileMode(path, Private | UnixFileMode.GroupRead);
        using (var rotating = new RotatingFile(path, new LogRotation { MaxBytes = 10 }, TimeProvider.System))
        {
            rotating.Write("123456789\n"u8);
            rotating.Write("123456789\n"u8);
        }
        Assert.Equal(2, Directory.GetFiles(_directory.FullName).Length);
        Assert.All(Directory.GetFiles(_directory.FullName), static file => Assert.Equal(Private | UnixFileMode.GroupRead, File.GetUnixFileMode(file)));
    }

    private string At(string name) => Path.Combine(_directory.FullName, name);
}
