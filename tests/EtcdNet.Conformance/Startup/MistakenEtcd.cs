using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Startup;

/// <summary>Starts a real etcd on EtcdNet's directories.</summary>
internal static class MistakenEtcd
{
    /// <summary>
    /// Asserts that both installed etcd releases fail to start with flags, with environment variables, and when forced.
    /// </summary>
    /// <param name="guard">The guard file that etcd's log must name.</param>
    /// <param name="kept">The directories that must not change.</param>
    /// <param name="flags">The flags for etcd.</param>
    public static async Task AssertRefusedAsync(string guard, string[] kept, params string[] flags)
    {
        var before = ListOf(kept);
        foreach (var etcd in new[] { "/usr/bin/etcd", ServerTarget.Oracle.Binary }.Distinct())
        {
            var ports = FreePorts.Take(2);
            var (client, peer) = ($"http://127.0.0.1:{ports[0]}", $"http://127.0.0.1:{ports[1]}");
            string[] urls =
            [
                "--listen-client-urls", client, "--advertise-client-urls", client, "--listen-peer-urls", peer,
                "--initial-advertise-peer-urls", peer, "--initial-cluster", $"default={peer}",
            ];
            var environment = flags.Chunk(2).ToDictionary(static pair => "ETCD_" + pair[0][2..].Replace('-', '_').ToUpperInvariant(), static pair => pair[1]);
            foreach (var result in new[]
            {
                await Command.RunAsync(etcd, [.. urls, .. flags]),
                await Command.RunAsync(etcd, [.. urls, .. flags, "--force-new-cluster"]),
                await Command.RunAsync(etcd, urls, environment: environment),
            })
            {
                var says = result.Output + result.Error;
                Assert.True(result.ExitCode != 0, says);
                Assert.Contains(Path.GetFileName(guard), says, StringComparison.Ordinal);
                Assert.True(Path.Exists(guard), says);
            }
        }

        Assert.Equal(before, ListOf(kept));
    }

    private static string[] ListOf(string[] directories) =>
    [
        .. directories.Where(Directory.Exists).SelectMany(static directory => new DirectoryInfo(directory).EnumerateFileSystemInfos("*", SearchOption.AllDirectories))
            .Select(static entry => $"{entry.FullName} {(entry as FileInfo)?.Length} {(entry is FileInfo ? entry.LastWriteTimeUtc.Ticks : 0)}").Order(StringComparer.Ordinal),
    ];
}
