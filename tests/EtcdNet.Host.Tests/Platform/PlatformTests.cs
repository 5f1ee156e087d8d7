using EtcdNet.Platform;

namespace EtcdNet.Host.Tests.Platform;

public sealed class PlatformTests
{
    [Fact]
    public void Figures_of_the_process_are_read()
    {
        Assert.InRange(ProcFile.OpenFileDescriptors(), 3, 1_000_000);
        Assert.True(ProcFile.FileDescriptorLimit() >= ProcFile.OpenFileDescriptors());
        Assert.InRange(ProcFile.ResidentBytes(), 1 << 20, ProcFile.VirtualBytes());
        Assert.True(ProcFile.CpuSeconds() > 0);
        var age = DateTimeOffset.UtcNow.ToUnixTimeSeconds() - ProcFile.StartTimeSeconds();
        Assert.InRange(age, -2, 3_600);
    }
}
