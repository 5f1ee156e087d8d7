using dotnet_etcd;

namespace EtcdNet.Embedded.Tests;

/// <summary>The transport of an embedded member.</summary>
public sealed class TransportTests
{
    [Theory]
    [InlineData(null, "kestrel")]
    [InlineData("epoll", "epoll")]
    public async Task A_member_uses_kestrel_unless_a_flag_says_otherwise(string? flag, string expected)
    {
        using var log = new LogLines();
        var options = new EtcdMemberOptions { LoggerFactory = log };
        if (flag is not null)
            options.Flags["etcdnet-transport"] = flag;
        await using EtcdMember member = await EtcdMember.StartAsync(options);
        using var client = new EtcdClient(member.ClientUrl);
        await client.PutAsync("greeting", "hello");
        Assert.Equal("hello", await client.GetValAsync("greeting"));
        Assert.Contains(log.All, line => line.Fields.GetValueOrDefault("etcdnet-transport") == expected);
    }
}
