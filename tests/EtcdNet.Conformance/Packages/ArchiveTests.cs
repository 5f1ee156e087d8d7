using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Packages;

/// <summary>Tests the release archive by running its executable in an empty directory.</summary>
public sealed class ArchiveTests : IDisposable
{
    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task It_has_the_right_sum_and_all_that_a_service_needs()
    {
        ServerTarget.RequireNative();
        string archive = await PackageScript.MakeAsync("binary");
        string sum = "cd \"$1\" && sha256sum --check \"$2\"";
        Assert.EndsWith(": OK\n", await PackageScript.SucceedAsync("sh", "-c", sum, "sh", Path.GetDirectoryName(archive)!, archive + ".sha256"), StringComparison.Ordinal);
        await PackageScript.SucceedAsync("tar", "-xzf", archive, "-C", _directory.Path, "--strip-components=1");
        string[] files = [.. Directory.EnumerateFiles(_directory.Path, "*", SearchOption.AllDirectories).Select(file => Path.GetRelativePath(_directory.Path, file)).Order(StringComparer.Ordinal)];
        Assert.Equal(
            [
                "LICENSE", "copyright", "etcdnet", "etcdnet.service", "etcdnet.yml", "share/bash-completion/completions/etcdnet",
                "share/etcdnet/alerts.yml", "share/etcdnet/dashboard.json",
                "share/fish/vendor_completions.d/etcdnet.fish", "share/man/man8/etcdnet.8.gz", "share/zsh/site-functions/_etcdnet",
            ],
            files.Where(static file => !file.StartsWith("docs/", StringComparison.Ordinal)));
        Assert.Contains("docs/operations/backup-restore.md", files);

        int[] ports = FreePorts.Take(2);
        Dictionary<string, string> environment = InstalledServer.Environment(ports[0], ports[1], _directory.At("data"));
        await new InstalledServer(() => Command.Start(_directory.At("etcdnet"), [], environment), InstalledServer.EtcdCtl(ports[0])).KeepsDataAsync();
    }
}
