using EtcdNet.Conformance.Takeover;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Storage;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Commands;

/// <summary>Damages a member's WAL and follows the advice in the resulting error message.</summary>
public sealed class RecoveryAdviceTests : IAsyncLifetime
{
    private const string Value = "acknowledged";
    private readonly TempDirectory _directory = new();
    private readonly List<ServerProcess> _servers = [];

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        foreach (ServerProcess server in _servers)
            await server.DisposeAsync();
        _directory.Dispose();
    }

    /// <summary>With two members the intact one has no quorum, so the advice leads to <c>recover</c>.</summary>
    [Theory]
    [InlineData(3)]
    [InlineData(2)]
    public async Task A_member_of_a_cluster_is_replaced_without_losing_a_write(int size)
    {
        ServerTarget.RequireEtcdNet();
        ServerPlace[] places = EtcdDirectory.ThreePlaces()[..size];
        string cluster = string.Join(',', places.Select(static place => $"{place.Name}={place.PeerUrl}"));
        places = [.. places.Select(place => place with { InitialCluster = cluster })];
        ServerProcess[] members = [.. places.Select(place => Create(place, place.Name))];
        await Task.WhenAll(members.Select(static member => member.StartAsync()));
        (ServerProcess intact, ServerProcess damaged) = (members[0], members[1]);
        using var client = new EtcdClient(damaged.ClientUrl);
        ulong id = (await client.PutAsync("key", Value)).Answer.Header.MemberId;
        await DamageAsync(damaged);

        using var admin = new EtcdClient(intact.ClientUrl);
        if (size == 2)
        {
            await intact.KillAsync();
            await EtcdNetCommand.SucceedAsync("recover", "--data-dir", intact.DataDirectory, "--yes");
            await intact.StartAsync();
        }
        else
        {
            await RetryAsync<MemberRemoveResponse>(admin, "MemberRemove", new MemberRemoveRequest { ID = id });
        }
        var addition = new MemberAddRequest { PeerURLs = { damaged.PeerUrl } };
        await RetryAsync<MemberAddResponse>(admin, "MemberAdd", addition);
        ServerProcess replacement = Create(places[1], "empty", "--initial-cluster-state=existing");
        await replacement.StartAsync();
        await AssertServesAsync(replacement);
    }

    [Fact]
    public async Task A_single_member_is_restored_from_its_snapshot()
    {
        ServerTarget.RequireEtcdNet();
        ServerPlace place = ServerPlace.OnLoopback("single");
        ServerProcess damaged = Create(place, "old");
        await damaged.StartAsync();
        using var client = new EtcdClient(damaged.ClientUrl);
        _ = (await client.PutAsync("key", Value)).Answer;
        string snapshot = _directory.At("backup.db");
        await EtcdNetCommand.SucceedAsync("snapshot", "save", snapshot, "--endpoints", damaged.Endpoint);
        await DamageAsync(damaged);

        await EtcdNetCommand.SucceedAsync(
            ["snapshot", "restore", snapshot, "--data-dir", _directory.At("new"), .. EtcdNetCommand.FlagsOf(place)]);
        ServerProcess restored = Create(place, "new");
        await restored.StartAsync();
        await AssertServesAsync(restored);
    }

    private static async Task DamageAsync(ServerProcess member)
    {
        await member.TerminateAsync();
        string segment = Directory.GetFiles(Path.Combine(member.DataDirectory, "member", "wal"), "*.log").Single();
        await using (FileStream file = File.Open(segment, FileMode.Open))
        {
            byte[] head = new byte[1 << 16];
            await file.ReadExactlyAsync(head);
            file.Position = head.AsSpan().IndexOf(System.Text.Encoding.UTF8.GetBytes(Value));
            file.WriteByte(0);
        }
        member.Launch();
        Assert.Equal(1, await member.WaitForExitAsync());
        Assert.Contains(RecoveryHints.Text, member.LogSinceStart, StringComparison.Ordinal);
    }

    /// <summary>Membership changes are rejected until the members have been connected for a few seconds.</summary>
    private static Task RetryAsync<T>(EtcdClient client, string method, Google.Protobuf.IMessage request)
        where T : class, Google.Protobuf.IMessage<T>, new() => Deadline.UntilAsync(
        async () => (await client.Grpc.CallAsync<T>($"/etcdserverpb.Cluster/{method}", request)).Status == 0,
        TimeSpan.FromSeconds(60), method);

    private static async Task AssertServesAsync(ServerProcess member)
    {
        using var client = new EtcdClient(member.ClientUrl);
        Assert.Equal(Value, (await client.RangeAsync("key")).Answer.Kvs.Single().Value.ToStringUtf8());
        _ = (await client.PutAsync("later", "write")).Answer;
    }

    private ServerProcess Create(ServerPlace place, string directory, params string[] flags)
    {
        _servers.Add(ServerProcess.Create(ServerTarget.EtcdNet, place, _directory.At(directory), flags));
        return _servers[^1];
    }
}
