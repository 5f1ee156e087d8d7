using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Packages;

/// <summary>Checks the size of the native executable.</summary>
public sealed class FootprintTests
{
    [Fact]
    public void It_is_one_file_of_at_most_48_megabytes()
    {
        ServerTarget.RequireNative();
        Assert.InRange(new FileInfo(ServerTarget.EtcdNet.Binary).Length, 1, 48_000_000);
    }
}
