using System.Diagnostics;
using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Grpc.Core;

namespace EtcdNet.Cluster.Tests.ClientLibrary;

/// <summary>Tests the keys, TLS, login and failover of the client package.</summary>
public sealed class ConnectionTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Keys_can_be_read_listed_and_changed(bool isEtcd)
    {
        await using var cluster = await ProcessCluster.StartAsync(new() { Size = 1, Target = TargetOf(isEtcd) });
        await using var client = new EtcdClient(OptionsOf(cluster));
        Assert.Null(await client.GetAsync("a"));
        long revision = await client.PutAsync("a", new byte[] { 0, 0xFF });
        Entry? entry = await client.GetAsync("a");
        Assert.Equal(new Entry("a", new byte[] { 0, 0xFF }, revision, revision, 1, 0), entry);
        var swap = new TxnRequest { Compare = { Txn.Unchanged("a", entry) }, Success = { Txn.Put("a", "b") } };
        Assert.True((await client.TransactAsync(swap)).Succeeded);
        Assert.False((await client.TransactAsync(swap)).Succeeded);
        Assert.Equal((true, false), (await client.DeleteAsync("a"), await client.DeleteAsync("a")));

        Entry[] counts = await Task.WhenAll(Enumerable.Range(0, 40).Select(_ =>
            client.UpdateAsync("p0", static old => $"{int.Parse(old?.Value.ToString() ?? "0") + 1}")));
        Assert.Equal("40", (await client.GetAsync("p0"))?.Value.ToString());
        Assert.Equal(await client.GetAsync("p0"), counts.MaxBy(static count => count.Version));

        long lease = (await new Lease.LeaseClient(client.Calls).LeaseGrantAsync(new() { TTL = 600 })).ID;
        var keys = new KV.KVClient(client.Calls);
        await keys.PutAsync(new() { Key = ((Bytes)"leased").ToByteString(), Lease = lease });
        await client.UpdateAsync("leased", static _ => "changed");
        Assert.Equal(lease, (await client.GetAsync("leased"))?.Lease);

        string[] names = [.. Enumerable.Range(1000, 1100).Select(static number => $"p/{number}")];
        foreach (string[] batch in names.Chunk(100))
            await client.TransactAsync(new() { Success = { batch.Select(static name => Txn.Put(name, "")) } });
        await using IAsyncEnumerator<Entry> overtaken = client.ListAsync("p/").GetAsyncEnumerator();
        Assert.True(await overtaken.MoveNextAsync());
        List<string> listed = [];
        await foreach (Entry each in client.ListAsync("p/"))
        {
            if (listed.Count == 0)
                Assert.Equal(names.Length, await client.DeletePrefixAsync("p/"));
            listed.Add(each.Key.ToString());
        }
        Assert.Equal(names, listed);
        await keys.CompactAsync(new() { Revision = await client.PutAsync("a", ""), Physical = true });
        await Assert.ThrowsAsync<CompactedException>(async () =>
        {
            while (await overtaken.MoveNextAsync())
                Assert.NotNull(overtaken.Current);
        });
        await Assert.ThrowsAsync<ArgumentException>(() => client.DeletePrefixAsync(""));
        listed.Clear();
        await foreach (Entry each in client.ListAsync(""))
            listed.Add(each.Key.ToString());
        Assert.Equal(["a", "leased", "p0"], listed);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Tls_and_passwords_are_checked_and_a_lost_token_is_renewed(bool isEtcd)
    {
        await using var cluster = await ProcessCluster.StartAsync(
            new() { Size = 1, Target = TargetOf(isEtcd), HasTls = true, HasAuthentication = true });
        (string certificate, string key) = cluster.Security.Authority.Issue("nobody");
        await using EtcdClient client = Connect(static _ => { });
        await client.PutAsync("k", "1");
        await new Auth.AuthClient(client.Calls)
            .UserChangePasswordAsync(new() { Name = "root", Password = ClusterSecurity.Password });
        using (var watch = new Watch.WatchClient(client.Calls).Watch())
        {
            await watch.RequestStream.WriteAsync(new() { CreateRequest = new() { Key = ((Bytes)"k").ToByteString() } });
            Assert.True(await watch.ResponseStream.MoveNext() && !watch.ResponseStream.Current.Canceled);
        }
        await cluster.Members[0].StopAsync();
        await cluster.Members[0].StartAsync();
        await client.GetAsync("k");
        await client.PutAsync("k", "2");
        Assert.Equal(2, (await client.GetAsync("k"))?.Version);

        using var stranger = new TestCertificates("stranger");
        var brief = TimeSpan.FromSeconds(2);
        await RejectsAsync("invalid user ID or password", static options => options.Password = "wrong");
        await RejectsAsync("permission denied. Check that the roles of the certificate's user",
            static options => options.User = options.Password = null);
        await RejectsAsync("certificate chain",
            options => (options.TrustedCaFile, options.RequestTimeout) = (stranger.Authority, brief));
        await RejectsAsync("NameMismatch", options => (options.Endpoints, options.RequestTimeout) =
            ([$"localhost:{cluster[0].ClientUrl.Port}"], brief));

        async Task RejectsAsync(string message, Action<EtcdClientOptions> change)
        {
            await using EtcdClient other = Connect(change);
            string error = "";
            // On a busy machine, a brief timeout can end a call before its first handshake has failed.
            await Deadline.UntilAsync(
                async () =>
                {
                    error = (await Assert.ThrowsAsync<EtcdClientException>(() => other.PutAsync("k", "3"))).Message;
                    return error.Contains(message, StringComparison.Ordinal);
                },
                ProcessCluster.Limit, () => $"'{message}' instead of '{error}'");
        }

        EtcdClient Connect(Action<EtcdClientOptions> change)
        {
            EtcdClientOptions options = OptionsOf(cluster);
            (options.CertificateFile, options.KeyFile) = (certificate, key);
            (options.User, options.Password) = ("root", ClusterSecurity.Password);
            options.TrustedCaFile = cluster.Security.Authority.Authority;
            change(options);
            return new EtcdClient(options);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Calls_leave_a_frozen_member_and_a_dead_one(bool isEtcd)
    {
        await using var cluster = await ProcessCluster.StartAsync(new() { Target = TargetOf(isEtcd) });
        await cluster.LeadAsync(cluster.Members[2]);
        await using var client = new EtcdClient(OptionsOf(cluster));
        await using var idle = new EtcdClient(OptionsOf(cluster));
        await idle.GetAsync("k");
        await client.PutAsync("k", "1");
        await cluster[0].FreezeAsync();
        var waited = Stopwatch.StartNew();
        Assert.Equal(1, (await client.GetAsync("k"))?.Version);
        TestContext.Current.TestOutputHelper!.WriteLine($"The read left the frozen member after {waited.Elapsed}.");
        Assert.InRange(waited.Elapsed, TimeSpan.Zero, ProcessCluster.Limit / 3);
        // A write after a pause is not sent to a member that has become silent.
        await idle.PutAsync("k", "2");
        cluster[0].Thaw();

        await cluster.HealthyAsync();
        await cluster[1].KillAsync();
        await client.GetAsync("k");
        await client.PutAsync("k", "3");
        Assert.Equal(3, (await idle.GetAsync("k"))?.Version);
    }

    private static ServerTarget TargetOf(bool isEtcd) => isEtcd ? ServerTarget.Oracle : ServerTarget.UnderTest;

    private static EtcdClientOptions OptionsOf(ProcessCluster cluster) =>
        new() { Endpoints = cluster.Endpoints.Split(','), RequestTimeout = ProcessCluster.Limit };
}
