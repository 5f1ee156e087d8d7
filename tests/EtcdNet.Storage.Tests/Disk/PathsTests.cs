using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Tests.Support;

namespace EtcdNet.Storage.Tests.Disk;

public sealed class PathsTests
{
    [Theory]
    [InlineData("tls/key", "store/archive/key")]
    [InlineData("beside", "store/archive")]
    [InlineData("beside/missing", "store/archive/missing")]
    public void A_step_upward_in_a_link_begins_at_the_real_folder(string path, string expected)
    {
        using var directory = new TempDirectory();
        directory.Sub("store/live");
        directory.Sub("store/archive");
        File.WriteAllText(At("store/archive/key"), "");
        File.CreateSymbolicLink(At("store/live/key"), "../archive/key");
        Directory.CreateSymbolicLink(At("tls"), "store/live/");
        Directory.CreateSymbolicLink(At("beside"), "./tls/../archive");
        Assert.Equal(Path.Combine(Paths.Resolve(directory.Path), expected), Paths.Resolve(At(path)));

        string At(string name) => Path.Combine(directory.Path, name);
    }
}
