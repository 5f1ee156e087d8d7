using System.Collections.Concurrent;
using EtcdNet.Client;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Consensus.Stalls;
using EtcdNet.Core.Policies;
using EtcdNet.Core.Serving;
using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using static EtcdNet.Host.Tests.Client.ClientFailoverTests;

namespace EtcdNet.Host.Tests.Client;

/// <summary>Tests the concurrent calls of the client package against mock members.</summary>
public sealed class PackageCallTests
{
    private const string Put = "/etcdserverpb.KV/Put";

    private static readonly TimeSpan s_limit = TimeSpan.FromMinutes(1);

    [Theory]
    [InlineData("14", "etcdserver: request timed out", true)]
    [InlineData("14", CallErrors.LeaderChanged, true)]
    [InlineData("2", "context deadline exceeded", true)]
    [InlineData("8", CallErrors.NoSpace, true)]
    [InlineData("7", "etcdserver: permission denied", false)]
    [InlineData("5", "etcdserver: requested lease not found", false)]
    public async Task A_failed_write_is_sent_once(string status, string message, bool isUnknown)
    {
        int calls = 0;
        await using WebApplication members = await StartAsync(context =>
        {
            Interlocked.Increment(ref calls);
            End(context, status, message);
            return Task.CompletedTask;
        });
        await using EtcdClient client = ClientOf(members);
        var error = await Assert.ThrowsAnyAsync<EtcdClientException>(() => client.PutAsync("k", "v"));
        Assert.Equal((isUnknown, 1), (error is UnknownOutcomeException, calls));
        var raw = await Assert.ThrowsAnyAsync<RpcException>(
            async () => await new KV.KVClient(client.Calls).PutAsync(new PutRequest()));
        Assert.Equal((isUnknown, 2), (raw.Message.Contains("may have been applied", StringComparison.Ordinal), calls));
    }

    [Theory]
    [InlineData("14", CallErrors.NoLeader)]
    [InlineData("14", MemoryBudgetException.Text)]
    [InlineData("8", "etcdserver: too many requests")]
    public async Task A_write_without_effect_waits_until_it_is_accepted(string status, string message)
    {
        int calls = 0;
        await using WebApplication members = await StartAsync(async context =>
        {
            Assert.Equal("true", context.Request.Headers["hasleader"]);
            if (++calls < 5)
                End(context, status, message);
            else
                await AcceptAsync(context);
        });
        await using EtcdClient client = ClientOf(members);
        Assert.Equal((7, 5), (await client.PutAsync("k", "v"), calls));
    }

    [Fact]
    public async Task Concurrent_calls_share_one_connection_and_each_login()
    {
        (int logins, string? valid) = (0, null);
        var connections = new ConcurrentDictionary<string, bool>();
        TaskCompletionSource arrived = new(), released = new();
        await using WebApplication members = await StartAsync(async context =>
        {
            connections[context.Connection.Id] = true;
            if (context.Request.Path == "/etcdserverpb.Auth/Authenticate")
            {
                valid = $"token-{Interlocked.Increment(ref logins)}";
                await SendAsync(context, new AuthenticateResponse { Token = valid });
                End(context, "0", "");
            }
            else if (context.Request.Headers["token"] != valid)
            {
                End(context, "16", EtcdError.InvalidAuthToken.Message);
            }
            else
            {
                if (context.Request.Path == Put && arrived.TrySetResult())
                    await released.Task;
                await AcceptAsync(context);
            }
        });
        await using EtcdClient client = ClientOf(members, user: "root");
        await Task.WhenAll(Enumerable.Range(0, 20).Select(_ => client.GetAsync("k")));
        Task<long> slow = client.PutAsync("k", "v");
        await arrived.Task.WaitAsync(s_limit);
        valid = "expired";
        await Task.WhenAll(Enumerable.Range(0, 20).Select(_ => client.PutAsync("k", "v")));
        released.SetResult();
        Assert.Equal((7, 2, 1), (await slow, logins, connections.Count));
    }

    [Fact]
    public async Task A_call_of_the_lock_service_is_not_repeated_after_its_token_has_expired()
    {
        int calls = 0;
        await using WebApplication members = await StartAsync(async context =>
        {
            bool isLogin = context.Request.Path == "/etcdserverpb.Auth/Authenticate";
            if (isLogin)
                await SendAsync(context, new AuthenticateResponse { Token = "token" });
            calls += context.Request.Path == "/v3lockpb.Lock/Lock" ? 1 : 0;
            End(context, isLogin ? "0" : "2", isLogin ? "" : EtcdError.InvalidAuthToken.Message);
        });
        await using EtcdClient client = ClientOf(members, user: "root");
        var locks = new Protocol.V3lockpb.Lock.LockClient(client.Calls);
        await Assert.ThrowsAnyAsync<RpcException>(async () => await locks.LockAsync(new()));
        Assert.Equal(1, calls);
    }

    [Fact]
    public async Task A_wildcard_endpoint_means_this_host()
    {
        await using WebApplication members = await StartAsync(AcceptAsync);
        await using var client = new EtcdClient($"http://0.0.0.0:{new Uri(members.Urls.First()).Port}");
        Assert.Equal(7, await client.PutAsync("k", "v"));
    }

    [Fact]
    public async Task A_write_in_flight_completes_after_another_call_has_left_its_member()
    {
        TaskCompletionSource<int> arrived = new();
        TaskCompletionSource released = new();
        await using WebApplication members = await StartAsync(async context =>
        {
            if (arrived.TrySetResult(context.Connection.LocalPort))
                await released.Task;
            if (context.Request.Path != Put && context.Connection.LocalPort == await arrived.Task)
                End(context, "14", "etcdserver: request timed out");
            else
                await AcceptAsync(context);
        });
        await using EtcdClient client = ClientOf(members);
        Task<long> write = client.PutAsync("k", "v");
        await arrived.Task.WaitAsync(s_limit);
        Assert.Null(await client.GetAsync("k"));
        released.SetResult();
        Assert.Equal(7, await write);
    }

    [Fact]
    public async Task A_watch_stream_ends_at_once_although_a_write_keeps_its_connection_open()
    {
        using var arrived = new SemaphoreSlim(0);
        await using WebApplication members = await StartAsync(context =>
        {
            arrived.Release();
            return IgnoreAsync(context);
        });
        await using EtcdClient client = ClientOf(members);
        ClientConnection member = await client.Cluster.RunAsync(Task.FromResult);
        using var watch = member.OpenWatch(default);
        using var cancellation = new CancellationTokenSource();
        Task write = client.PutAsync("k", "v", cancellation.Token);
        await watch.RequestStream.WriteAsync(new WatchRequest());
        Assert.True(await arrived.WaitAsync(s_limit) && await arrived.WaitAsync(s_limit));
        Task read = watch.ResponseStream.MoveNext();
        client.Cluster.Leave(member);
        await Assert.ThrowsAsync<RpcException>(() => read);
        await cancellation.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => write);
    }

    [Fact]
    public async Task An_interrupted_write_says_whether_it_was_sent()
    {
        using var arrived = new SemaphoreSlim(0);
        await using WebApplication members = await StartAsync(context =>
        {
            arrived.Release();
            return IgnoreAsync(context);
        });
        await using EtcdClient client = ClientOf(members);
        using var cancellation = new CancellationTokenSource();
        Task write = client.PutAsync("k", "v", cancellation.Token);
        Assert.True(await arrived.WaitAsync(s_limit));
        await cancellation.CancelAsync();
        var canceled = await Assert.ThrowsAnyAsync<OperationCanceledException>(() => write);
        Assert.IsType<UnknownOutcomeException>(canceled.InnerException);
        write = client.PutAsync("k", "v", cancellation.Token);
        canceled = await Assert.ThrowsAnyAsync<OperationCanceledException>(() => write);
        Assert.Null(canceled.InnerException);

        write = client.PutAsync("k", "v");
        Assert.True(await arrived.WaitAsync(s_limit));
        await client.DisposeAsync();
        await Assert.ThrowsAsync<UnknownOutcomeException>(() => write);
        await Assert.ThrowsAsync<ObjectDisposedException>(() => client.GetAsync("k"));
    }

    [Fact]
    public async Task The_deadline_of_a_generated_client_does_not_close_the_connection()
    {
        var connections = new ConcurrentDictionary<string, bool>();
        await using WebApplication members = await StartAsync(context =>
        {
            connections[context.Connection.Id] = true;
            return context.Request.Path == Put ? AcceptAsync(context) : IgnoreAsync(context);
        });
        await using EtcdClient client = ClientOf(members);
        await client.PutAsync("k", "v");
        var late = await Assert.ThrowsAsync<RpcException>(async () =>
            await new KV.KVClient(client.Calls).RangeAsync(new(), deadline: DateTime.UtcNow.AddMilliseconds(50)));
        await client.PutAsync("k", "v");
        Assert.Equal((StatusCode.DeadlineExceeded, 1), (late.StatusCode, connections.Count));
    }

    [Fact]
    public void The_client_knows_the_error_texts_of_the_server()
    {
        Assert.Equal(
            [
                CallErrors.Compacted, CallErrors.LeaderChanged, CallErrors.NoLeader, CallErrors.NoSpace,
                CallErrors.NotEnoughStarted, CallErrors.Unhealthy,
            ],
            Texts(EtcdError.Compacted, EtcdError.LeaderChanged, EtcdError.NoLeader, EtcdError.NoSpace,
                EtcdError.MemberNotEnoughStarted, EtcdError.Unhealthy));
        Assert.All(
            Texts(EtcdError.NotSupportedForLearner, MemberServing.KeptOutError, Divergence.Error, MemberProgress.Error),
            static text => Assert.True(CallErrors.IsRedirection(text)));
        Assert.All(
            Texts(EtcdError.InvalidAuthToken, EtcdError.AuthOldRevision, EtcdError.UserEmpty),
            static text => Assert.True(CallErrors.NeedsLogin(text)));
        Assert.Equal(
            [true, true, true, false],
            Texts(EtcdError.RequestTooManyRequests, LimitErrors.Exceeded(LimitErrors.Requests, 1, "a"),
                    LimitErrors.Exceeded(LimitErrors.Bytes, 1, "a"), LimitErrors.Exceeded(LimitErrors.Leases, 1, "a"))
                .Select(static text => CallErrors.IsThrottled(new(default, "") { Cause = new(new(default, text)) })));

        static IEnumerable<string> Texts(params EtcdError[] errors) => errors.Select(static error => error.Message);
    }

    private static EtcdClient ClientOf(WebApplication mock, string? user = null) => new(new EtcdClientOptions
    {
        Endpoints = [.. mock.Urls],
        User = user,
        Password = user,
        DialTimeout = s_limit,
        RequestTimeout = s_limit,
    });

    private static async Task AcceptAsync(HttpContext context)
    {
        await SendAsync(context, new PutResponse { Header = new() { Revision = 7 } });
        End(context, "0", "");
    }

    private static Task IgnoreAsync(HttpContext context) =>
        new TaskCompletionSource().Task.WaitAsync(context.RequestAborted);
}
