using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Packages;

/// <summary>Checks the size and memory use of the native executable.</summary>
public sealed class FootprintTests
{
    /// <summary>If this fails, first regenerate the method order as described in docs/performance.md.</summary>
    [Fact]
    public async Task An_idle_member_takes_at_most_half_as_much_again_as_etcd()
    {
        if (!PackageScript.CanPack)
            return;
        using var directory = new TempDirectory();
        await using ServerProcess etcd = await StartCopyAsync(ServerTarget.Oracle, directory.At("etcd"));
        await using ServerProcess etcdnet = await StartCopyAsync(ServerTarget.EtcdNet, directory.At("etcdnet"));
        Assert.InRange(ResidentKilobytes(etcdnet.Id), 1, ResidentKilobytes(etcd.Id) * 3 / 2);
    }

    /// <summary>
    /// To find what increased the size, inspect the file that <c>dotnet publish -p:IlcGenerateMstatFile=true</c>
    /// writes.
    /// </summary>
    [Fact]
    public void It_is_one_file_of_at_most_40_megabytes()
    {
        if (!PackageScript.CanPack)
            return;
        Assert.InRange(new FileInfo(ServerTarget.EtcdNet.Binary).Length, 1, 40_000_000);
    }

    /// <summary>
    /// Linux maps a large folio of the page cache as a whole, so the resident size depends on how the executable was
    /// written. Both servers therefore run from copies that were written page by page. Each is scraped once.
    /// </summary>
    private static async Task<ServerProcess> StartCopyAsync(ServerTarget target, string copy)
    {
        await PackageScript.SucceedAsync(
            "sh", "-c", "dd if=\"$1\" of=\"$2\" bs=4k && chmod +x \"$2\"", "sh", target.Binary, copy);
        using var http = new HttpClient();
        ServerProcess server = await ServerProcess.StartAsync(target with { Binary = copy });
        try
        {
            string metrics = await http.GetStringAsync(new Uri(server.ClientUrl, "/metrics"));
            Assert.Contains("etcd_server_has_leader 1", metrics);
            return server;
        }
        catch
        {
            await server.DisposeAsync();
            throw;
        }
    }

    private static int ResidentKilobytes(int process)
    {
        string line = File.ReadLines($"/proc/{process}/status").Single(static line => line.StartsWith("VmRSS:", StringComparison.Ordinal));
        return int.Parse(line.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries)[1], System.Globalization.CultureInfo.InvariantCulture);
    }
}
