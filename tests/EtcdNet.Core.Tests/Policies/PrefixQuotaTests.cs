using EtcdNet.Core.Calls;
using EtcdNet.Core.Policies;
using EtcdNet.Core.Tests.Auth;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Policies;

/// <summary>Tests prefix quotas on a member with authentication.</summary>
public sealed class PrefixQuotaTests : IAsyncLifetime
{
    private readonly CallContext _root = new() { CertificateUser = "root" };
    private ClusterWorld _world = null!;
    private PolicyEnforcer _enforcer = null!;

    public async ValueTask InitializeAsync()
    {
        _world = await AuthClusterTests.StartAsync(1);
        // With a stopped clock, writes wait for the usage to be counted however long that takes.
        _enforcer = _world[1].EnablePolicy(static (_, _) => { }, new ManualTimeProvider());
    }

    public async ValueTask DisposeAsync() => await _world.DisposeAsync();

    [Fact]
    public async Task Nested_quotas_apply_to_every_branch()
    {
        await ApplyAsync(new PrefixQuota("q/", Keys: 2), new PrefixQuota("q/small/", Bytes: 100));
        Assert.Contains("quota-bytes is 100 for prefix \"q/small/\"", await RunAsync(Put("q/small/1", 200)));
        Assert.Equal("", await RunAsync(Put("q/small/1", 10), Put("q/1", 200), Put("other", 200)));
        var nested = new RequestOp { RequestTxn = new TxnRequest { Failure = { Put("q/small/2", 1) } } };
        Assert.Contains("quota-keys is 2 for prefix \"q/\"", await RunAsync(nested));
    }

    [Fact]
    public async Task Writes_that_do_not_grow_are_allowed_over_quota()
    {
        Assert.Equal("", await RunAsync(Put("q/1", 20_000), Put("q/2", 500)));
        await ApplyAsync(new PrefixQuota("q/", Bytes: 100, Keys: 1));
        for (int i = 0; i < 3; i++)
            Assert.Equal("", await RunAsync(Put("q/1", 20_000)));
        Assert.Contains("quota-bytes", await RunAsync(Put("q/1", 20_001)));
        Assert.Equal("", await RunAsync(Put("q/1", 19_000), Put("q/2", 600)));
        Assert.Equal("", await RunAsync(Delete("q/2"), Put("q/3", 600)));
        Assert.Contains("quota-keys", await RunAsync(Delete("q/3"), Delete("q/3"), Put("q/4", 1), Put("q/5", 1)));
    }

    [Fact]
    public async Task Concurrent_writes_cannot_use_the_same_space()
    {
        await ApplyAsync(new PrefixQuota("q/", Keys: 10));
        await Task.WhenAll(Enumerable.Range(0, 100).Select(i => Task.Run(() => RunAsync(Put($"q/{i}", 1)))));
        Assert.InRange(Keys(), 1, 10);
        for (int i = 0; i < 10; i++)
            await RunAsync(Put($"q/fill{i}", 1));
        Assert.Equal(10, Keys());
    }

    [Fact]
    public async Task A_caller_without_permission_does_not_see_the_quota()
    {
        await ApplyAsync(new PrefixQuota("", Keys: 0));
        var bob = new CallContext { CertificateUser = "bob" };
        Assert.Equal(EtcdError.PermissionDenied.Message, await PutAsync("secret", bob));
        // The write was not proposed, so a grant that is applied before it cannot let it bypass the quota.
        Assert.Equal(0, bob.ApplyStartedAt);
        Assert.Equal(EtcdError.UserEmpty.Message, await PutAsync("secret", new CallContext()));
        Assert.Contains("quota-keys", await PutAsync("b1", bob));
    }

    [Fact]
    public void Only_transactions_that_delete_and_cannot_write_or_scan_are_exempt()
    {
        var get = new RequestOp { RequestRange = new RangeRequest { Key = Bytes("a") } };
        var scan = new RequestOp { RequestRange = new RangeRequest { Key = Bytes("a"), RangeEnd = Bytes("b") } };
        var put = new RequestOp { RequestTxn = new TxnRequest { Failure = { Put("a", 1) } } };
        var rangeCompare = new Compare { Key = Bytes("a"), RangeEnd = Bytes("b") };
        Assert.True(ExemptRequests.IsDeletion(new TxnRequest { Success = { Delete("a") }, Failure = { get } }));
        TxnRequest[] limited =
        [
            new() { Success = { get } },
            new() { Success = { Delete("a"), get } },
            new() { Success = { Delete("a") }, Failure = { scan } },
            new() { Success = { Delete("a") }, Failure = { get, get } },
            new() { Success = { Delete("a") }, Failure = { put } },
            new() { Compare = { rangeCompare }, Success = { Delete("a") } },
        ];
        Assert.All(limited, static txn => Assert.False(ExemptRequests.IsDeletion(txn)));
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    private static RequestOp Put(string key, int size) =>
        new() { RequestPut = new PutRequest { Key = Bytes(key), Value = Bytes(new string('v', size)) } };

    private static RequestOp Delete(string key) =>
        new() { RequestDeleteRange = new DeleteRangeRequest { Key = Bytes(key) } };

    /// <summary>Returns the error message of a call, or an empty string.</summary>
    private static async Task<string> ErrorOfAsync(Task call)
    {
        try
        {
            await call;
            return "";
        }
        catch (EtcdException error)
        {
            return error.Message;
        }
    }

    private long Keys()
    {
        long keys = 0;
        _enforcer.VisitQuotas((_, used) => keys = used!.Value.Keys);
        return keys;
    }

    private Task ApplyAsync(params PrefixQuota[] quotas) => _enforcer.ApplyAsync(new Policy { Quotas = quotas });

    private Task<string> PutAsync(string key, CallContext call) =>
        ErrorOfAsync(_world[1].Services.Kv.PutAsync(Put(key, 1).RequestPut, call).AsTask());

    private Task<string> RunAsync(params RequestOp[] operations) =>
        ErrorOfAsync(_world[1].Services.Kv.TxnAsync(new TxnRequest { Success = { operations } }, _root).AsTask());
}
