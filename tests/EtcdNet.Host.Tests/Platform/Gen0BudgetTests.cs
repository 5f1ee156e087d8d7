using EtcdNet.AspNetCore.Platform;

namespace EtcdNet.Host.Tests.Platform;

public sealed class Gen0BudgetTests
{
    [Theory]
    [InlineData(96, 8192, 10)]
    [InlineData(192, 8192, 10)]
    [InlineData(480, 8192, 20)]
    [InlineData(768, 8192, 32)]
    [InlineData(6144, 8192, 32)]
    [InlineData(8192, 8192, 14)]
    [InlineData(8192, 0, 14)]
    [InlineData(200, 200, 10)]
    public void The_budget_follows_the_memory_limit(long heapMebibytes, long machineMebibytes, long mebibytes) =>
        Assert.Equal(mebibytes << 20, Gen0Budget.For(heapMebibytes << 20, machineMebibytes << 20));
}
