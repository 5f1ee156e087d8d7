using System.Text.Json;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Packages;

/// <summary>The container image, started by buildah, which needs no daemon.</summary>
public sealed class ImageTests : IDisposable
{
    /// <summary>The limit for the executable and the system libraries.</summary>
    private const long BytesMax = 58_000_000;

    private readonly TempDirectory _directory = new();

    private string[] Storage => ["--root", _directory.At("storage"), "--runroot", _directory.At("run"), "--storage-driver", "vfs"];

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task It_is_small_has_no_shell_and_serves_without_root()
    {
        ServerTarget.RequireNative();
        Require.Mounts();
        Require.Program("buildah");
        string image = _directory.At("image.tar");
        await PackageScript.SucceedAsync("sh", "-c", "gunzip -c \"$1\" > \"$2\"", "sh", await PackageScript.MakeAsync("image"), image);
        Assert.InRange(new FileInfo(image).Length, 1, BytesMax);
        string container = (await BuildahAsync("from", $"docker-archive:{image}")).Trim();
        string files = (await BuildahAsync("mount", container)).Trim();
        Assert.False(Path.Exists(Path.Combine(files, "bin/sh")));

        using JsonDocument inspected = JsonDocument.Parse(await BuildahAsync("inspect", container));
        JsonElement config = inspected.RootElement.GetProperty("Docker").GetProperty("config");
        Assert.Equal("1654", config.GetProperty("User").GetString());
        Assert.Equal("SIGTERM", config.GetProperty("StopSignal").GetString());
        string[] check = [.. config.GetProperty("Healthcheck").GetProperty("Test").EnumerateArray().Skip(1).Select(static word => word.GetString()!)];
        string[] command = [.. config.GetProperty("Cmd").EnumerateArray().Select(static word => word.GetString()!)];

        // The container uses the host network, so it needs free host ports.
        int[] ports = FreePorts.Take(2);
        Dictionary<string, string> environment = InstalledServer.Environment(ports[0], ports[1], "/var/lib/etcd");
        string[] variables = [.. environment.SelectMany(static pair => new[] { "--env", $"{pair.Key}={pair.Value}" })];
        string[] healthy = [.. check.Select(word => word.Replace(":2379", $":{ports[0]}", StringComparison.Ordinal))];
        await new InstalledServer(
            () => Command.Start("buildah", [.. Storage, "run", "--isolation", "chroot", .. variables, container, "--", .. command]),
            InstalledServer.EtcdCtl(ports[0])).KeepsDataAsync(() => BuildahAsync(["run", "--isolation", "chroot", container, "--", .. healthy]));
        Assert.Contains("etcd Version: ", await BuildahAsync("run", "--isolation", "chroot", container, "--", "etcd", "--version"), StringComparison.Ordinal);
        foreach (string tool in (string[])["etcdctl", "etcdutl"])
        {
            string version = await BuildahAsync("run", "--isolation", "chroot", container, "--", tool, "version");
            Assert.StartsWith($"{tool} version: 3.5", version, StringComparison.Ordinal);
        }
        await RunsEtcdCommandLineAsync(container, ports[0], ports[1]);
        // Docker gives a new volume the owner of its mount point.
        string[] paths = ["etcd-data", "var/etcd", "var/lib/etcd", "var/lib", "var", "."];
        Assert.Equal(
            "1654\n1654\n1654\n0\n0\n0\n",
            await PackageScript.SucceedAsync("stat", ["-c", "%u", .. paths.Select(path => Path.Combine(files, path))]));
    }

    private Task RunsEtcdCommandLineAsync(string container, int clientPort, int peerPort)
    {
        string clientUrl = $"http://127.0.0.1:{clientPort}";
        string[] arguments =
        [
            .. Storage, "run", "--isolation", "chroot", container, "--",
            "/usr/local/bin/etcd", "--data-dir=/etcd-data", "--listen-client-urls", clientUrl,
            "--advertise-client-urls", clientUrl, "--listen-peer-urls", $"http://127.0.0.1:{peerPort}",
        ];
        return new InstalledServer(() => Command.Start("buildah", arguments), InstalledServer.EtcdCtl(clientPort))
            .KeepsDataAsync();
    }

    private Task<string> BuildahAsync(params string[] arguments) => PackageScript.SucceedAsync("buildah", [.. Storage, .. arguments]);
}
