using System.Net;
using System.Net.Sockets;
using EtcdNet.Cli.LocalCluster;
using EtcdNet.Configuration;

namespace EtcdNet.Host.Tests.LocalCluster;

/// <summary>Tests the member list of a local cluster, without starting the members.</summary>
public sealed class LocalClusterTests : IDisposable
{
    private readonly string _path = Path.Combine(Path.GetTempPath(), $"etcdnet-{Guid.NewGuid():N}");

    public void Dispose()
    {
        if (Directory.Exists(_path))
            Directory.Delete(_path, recursive: true);
    }

    [Fact]
    public void The_next_start_finds_the_same_members()
    {
        IReadOnlyList<LocalMember> members = new LocalClusterFolder(_path).Open(count: 5, firstPort: null);
        Assert.Equal(5, members.Count);
        Assert.Equal(10, members.SelectMany(static member => new[] { member.ClientPort, member.PeerPort }).Distinct().Count());
        Assert.Equal(members, new LocalClusterFolder(_path).Open(count: null, firstPort: null));
        Assert.Contains("has 5 members, not 3", Refusal(count: 3, firstPort: null), StringComparison.Ordinal);
        Assert.Contains("leave out --port", Refusal(count: 5, firstPort: 1), StringComparison.Ordinal);
    }

    [Fact]
    public void Ports_of_others_are_left_alone()
    {
        using var other = new TcpListener(IPAddress.Loopback, 0);
        other.Start();
        int taken = ((IPEndPoint)other.LocalEndpoint).Port;
        Assert.Contains($"127.0.0.1:{taken} is in use", Refusal(count: 1, firstPort: taken), StringComparison.Ordinal);
        Assert.False(Directory.Exists(_path));
    }

    [Fact]
    public void A_folder_with_something_else_is_refused()
    {
        Directory.CreateDirectory(_path);
        File.WriteAllText(Path.Combine(_path, "letter.txt"), "Dear …");
        Assert.Contains("is not empty, and holds no local cluster", Refusal(count: null, firstPort: null), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("")]
    [InlineData("m1 2379\n")]
    [InlineData("m1 2379 70000\n")]
    [InlineData("../m1 2379 2380\n")]
    public void A_damaged_list_of_members_is_named(string text)
    {
        Directory.CreateDirectory(_path);
        File.WriteAllText(Path.Combine(_path, "members"), text);
        Assert.Contains(_path, Assert.Throws<InvalidDataException>(() => new LocalClusterFolder(_path).Open(null, null)).Message, StringComparison.Ordinal);
    }

    private string Refusal(int? count, int? firstPort) => Assert.Throws<ConfigurationException>(() => new LocalClusterFolder(_path).Open(count, firstPort)).Message;
}
