using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Packages;

/// <summary>Tests <c>src/packaging/package all</c>.</summary>
public sealed class ReleaseTests
{
    [Fact]
    public async Task A_release_has_every_package_with_checksums_and_dependencies()
    {
        ServerTarget.RequireNative();
        Require.Mounts();
        Require.Program("buildah");
        Require.Program("dpkg-deb");
        Assert.SkipUnless(
            File.Exists($"{ServerTarget.EtcdNet.Binary}.dbg"), "needs the symbols of the native executable");
        // Other tests build the tool too, and two builds of it must not overlap.
        await PackageScript.MakeAsync("tool");
        using TempDirectory directory = new(), records = new();
        string commit = (await Command.RunAsync(ServerTarget.EtcdNet.Binary, ["version"])).Lines
            .Single(static line => line.StartsWith("Git SHA: ", StringComparison.Ordinal))["Git SHA: ".Length..];
        await File.WriteAllTextAsync(records.At("tests.txt"), $"Commit: {commit}\nSkipped: A.B: needs C\n");
        await File.WriteAllTextAsync(records.At("regression.txt"), "- etcdnet 3.6.14 (Git SHA: 1234, )\nPassed\n");

        await PackageScript.SucceedAsync(
            "env", $"ETCDNET_BINARY={ServerTarget.EtcdNet.Binary}", $"ETCDNET_RELEASES={directory.Path}",
            $"ETCDNET_RECORDS={records.Path}",
            Path.Combine(PackageScript.Repository, "src", "packaging", "package"), "all");

        string release = Assert.Single(Directory.GetDirectories(directory.Path));
        string version = Path.GetFileName(release);
        string verified = await PackageScript.SucceedAsync("env", "-C", release, "sha256sum", "--check", "SHA256SUMS");
        string[] patterns =
        [
            $"etcdnet_{version}_*.deb", "*-linux-*.tar.gz", "*-image-*.tar.gz", "*.dbg.gz", "DEPENDENCIES.txt",
            $"EtcdNet.{version}.nupkg", $"EtcdNet.Daemon.{version}.nupkg", "TESTS.txt",
            $"EtcdNet.Client.{version}.nupkg", $"EtcdNet.Client.Extensions.{version}.nupkg",
        ];
        foreach (string pattern in patterns)
            Assert.Contains($"{Path.GetFileName(Assert.Single(Directory.GetFiles(release, pattern)))}: ", verified);
        Assert.Equal(
            [$"Commit: {commit}", "Skipped: A.B: needs C", "", "No regression check is on record for this commit."],
            await File.ReadAllLinesAsync(Path.Combine(release, "TESTS.txt")));
        string dependencies = await File.ReadAllTextAsync(Path.Combine(release, "DEPENDENCIES.txt"));
        foreach (string name in (string[])["Runtime: .NET", "Microsoft.FASTER.Core", "AWSSDK.Core", "libssl3(t64)?"])
            Assert.Matches($@"(?m)^{name} \d", dependencies);
    }
}
