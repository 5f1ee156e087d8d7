using EtcdNet.AspNetCore.Logging;
using EtcdNet.Testing;

namespace EtcdNet.Host.Tests.Logging;

public sealed class LogSamplerTests
{
    [Fact]
    public void Each_second_has_its_first_100_lines_and_every_100th()
    {
        var time = new ManualTimeProvider();
        var sampler = new LogSampler(time);
        for (int second = 0; second < 2; second++, time.Advance(TimeSpan.FromSeconds(1)))
        {
            int[] logged = [.. Enumerable.Range(1, 350).Where(_ => sampler.ShouldLog())];
            Assert.Equal([.. Enumerable.Range(1, 100), 200, 300], logged);
        }
    }
}
