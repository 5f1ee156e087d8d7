using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Packages;

/// <summary>What the native executable takes of a small machine.</summary>
public sealed class FootprintTests
{
    [Fact]
    public async Task An_idle_member_takes_at_most_half_as_much_again_as_etcd()
    {
        if (!PackageScript.CanPack)
            return;
        await using ServerProcess etcd = await ServerProcess.StartAsync(ServerTarget.Oracle);
        await using ServerProcess etcdnet = await ServerProcess.StartAsync(ServerTarget.EtcdNet);
        Assert.InRange(ResidentKilobytes(etcdnet.Id), 1, ResidentKilobytes(etcd.Id) * 3 / 2);
    }

    /// <summary>What makes it larger is best found in the file that <c>dotnet publish -p:IlcGenerateMstatFile=true</c> writes.</summary>
    [Fact]
    public void It_is_one_file_of_at_most_40_megabytes()
    {
        if (!PackageScript.CanPack)
            return;
        Assert.InRange(new FileInfo(ServerTarget.EtcdNet.Binary).Length, 1, 40_000_000);
    }

    private static int ResidentKilobytes(int process)
    {
        string line = File.ReadLines($"/proc/{process}/status").Single(static line => line.StartsWith("VmRSS:", StringComparison.Ordinal));
        return int.Parse(line.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries)[1], System.Globalization.CultureInfo.InvariantCulture);
    }
}
