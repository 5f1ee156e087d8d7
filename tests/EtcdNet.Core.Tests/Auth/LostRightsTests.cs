using System.Globalization;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Services;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Core.Wiring;
using EtcdNet.Protocol.Authpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.V3electionpb;
using EtcdNet.Protocol.V3lockpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Testing;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Auth;

/// <summary>
/// Tests that long-running calls, such as watches, end when the caller loses its permission, password or account.
/// </summary>
public sealed class LostRightsTests
{
    private const string Denied = "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
    private const string Nobody = "rpc error: code = InvalidArgument desc = etcdserver: user name is empty";
    private static readonly ByteString s_key = ByteString.CopyFromUtf8("b1");

    public static TheoryData<string> Losses => ["role", "permission", "user", "password"];

    [Theory]
    [MemberData(nameof(Losses))]
    public async Task A_watcher_ends_on_every_member_when_its_caller_may_not_read_any_more(string loss)
    {
        await using ClusterWorld world = await AuthClusterTests.StartAsync(3);
        string token = await AuthClusterTests.TokenAsync(world[1], "bob"), root = await AuthClusterTests.TokenAsync(world[1], "root");
        var watches = new List<(Watching Watch, bool Ends)>();
        foreach (RunningMember member in world.Running)
        {
            watches.Add((await Watching.StartAsync(member, token, "b1"), true));
            watches.Add((await Watching.StartAsync(member, root, "b1"), false));
        }
        // A change that does not reduce bob's permissions cancels no watch.
        await ClusterWorld.RetryAsync(async () => await world[1].Services.Auth.RoleGrantPermissionAsync(Grant("b", "x"), Call(root)));
        await ClusterWorld.RetryAsync(async () => await world[1].Services.Kv.PutAsync(new PutRequest { Key = s_key, Value = ByteString.CopyFromUtf8("before") }, Call(root)));
        // The cancellation would discard an event that a slow member has not sent yet.
        foreach ((Watching watch, _) in watches)
            Assert.Equal("before", await watch.NextValueAsync());
        await ClusterWorld.RetryAsync(() => LoseAsync(world[1].Services.Auth, loss, Call(root)));
        await ClusterWorld.RetryAsync(async () => await world[1].Services.Kv.PutAsync(new PutRequest { Key = s_key, Value = ByteString.CopyFromUtf8("after") }, Call(root)));
        foreach ((Watching watch, bool ends) in watches)
        {
            WatchResponse last = await watch.Responses.NextAsync();
            if (ends)
                Assert.Equal((true, Denied, 0L), (last.Canceled, last.CancelReason, last.WatchId));
            else
                Assert.Equal("after", last.Events[0].Kv.Value.ToStringUtf8());
            await watch.DisposeAsync();
        }
    }

    [Fact]
    public async Task Watchers_that_needed_no_user_end_when_one_is_needed_and_go_on_when_none_is()
    {
        await using ClusterWorld world = await AuthClusterTests.StartAsync(1);
        MemberServices services = world[1].Services;
        string root = await AuthClusterTests.TokenAsync(world[1], "root");
        await using Watching bobs = await Watching.StartAsync(world[1], await AuthClusterTests.TokenAsync(world[1], "bob"), "b1");
        await services.Auth.AuthDisableAsync(new AuthDisableRequest(), Call(root));
        await using Watching nobodys = await Watching.StartAsync(world[1], null, "secret");
        await services.Kv.PutAsync(new PutRequest { Key = s_key, Value = ByteString.CopyFromUtf8("open") }, Call(null));
        Assert.Equal("open", await bobs.NextValueAsync());
        await services.Auth.AuthEnableAsync(new AuthEnableRequest(), Call(null));
        foreach (Watching watch in (Watching[])[bobs, nobodys])
            Assert.Equal(Nobody, (await watch.Responses.NextAsync()).CancelReason);
    }

    [Theory]
    [MemberData(nameof(Losses))]
    public async Task Observers_candidates_and_waiters_for_locks_end_too(string loss)
    {
        await using ClusterWorld world = await AuthClusterTests.StartAsync(1);
        MemberServices services = world[1].Services;
        CallContext root = Call(await AuthClusterTests.TokenAsync(world[1], "root")), bob = Call(await AuthClusterTests.TokenAsync(world[1], "bob"));
        ByteString name = ByteString.CopyFromUtf8("b-line");
        await services.Lock.LockAsync(new LockRequest { Name = name }, root);
        var observed = new FakeResponses<LeaderResponse>();
        Task[] waiting =
        [
            services.Lock.LockAsync(new LockRequest { Name = name }, bob).AsTask(),
            services.Election.CampaignAsync(new CampaignRequest { Name = name }, bob).AsTask(),
            services.Election.ObserveAsync(new LeaderRequest { Name = name }, observed, bob),
        ];
        await observed.NextAsync();
        // Each waiter watches its predecessor and its own key. The observer watches the first key.
        await world.UntilAsync(() => world[1].WatchHub.WatcherTotal == 5, "all watch");
        await LoseAsync(services.Auth, loss, root);
        foreach (Task task in waiting)
            Assert.Contains("permission denied", (await Assert.ThrowsAsync<EtcdException>(() => task.WaitAsync(Deadline.Limit))).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Who_may_only_read_any_more_gets_no_lock()
    {
        await using ClusterWorld world = await AuthClusterTests.StartAsync(1);
        MemberServices services = world[1].Services;
        CallContext root = Call(await AuthClusterTests.TokenAsync(world[1], "root")), bob = Call(await AuthClusterTests.TokenAsync(world[1], "bob"));
        ByteString name = ByteString.CopyFromUtf8("b-line");
        LockResponse held = await services.Lock.LockAsync(new LockRequest { Name = name }, root);
        Task waiting = services.Lock.LockAsync(new LockRequest { Name = name }, bob).AsTask();
        await world.UntilAsync(() => world[1].WatchHub.WatcherTotal == 2, "bob waits");
        var readOnly = new Permission { PermType = Permission.Types.Type.Read, Key = ByteString.CopyFromUtf8("b"), RangeEnd = ByteString.CopyFromUtf8("c") };
        await services.Auth.RoleGrantPermissionAsync(new AuthRoleGrantPermissionRequest { Name = "b", Perm = readOnly }, root);
        await services.Lock.UnlockAsync(new UnlockRequest { Key = held.Key }, root);
        Assert.Equal(EtcdError.PermissionDenied.Message, (await Assert.ThrowsAsync<EtcdException>(() => waiting.WaitAsync(Deadline.Limit))).Message);
    }

    [Fact]
    public async Task No_watcher_is_told_what_was_written_after_its_right_was_lost()
    {
        await using ClusterWorld world = await AuthClusterTests.StartAsync(1);
        RunningMember member = world[1];
        string bob = await AuthClusterTests.TokenAsync(member, "bob");
        CallContext root = Call(await AuthClusterTests.TokenAsync(member, "root"));
        long start = member.Machine.Store.CurrentRevision + 1;
        bool over = false;
        int granted = 0, open = 0;
        // Keep creating watchers, some at the current revision and some with history to catch up on.
        Task[] watchers = [.. Enumerable.Range(0, 4).Select(number => Task.Run(async () =>
        {
            while (!Volatile.Read(ref over))
            {
                await using var watch = new Watching(member, bob);
                watch.Create("secret", number % 2 == 0 ? 0 : Volatile.Read(ref start));
                WatchResponse response;
                do
                {
                    response = await watch.Responses.NextAsync();
                    foreach (Protocol.Mvccpb.Event change in response.Events)
                    {
                        // A user who regains the permission may see values written while it was revoked.
                        int written = int.Parse(change.Kv.Value.ToStringUtf8(), CultureInfo.InvariantCulture);
                        Assert.InRange(written, 1, 2 * Volatile.Read(ref granted));
                        Interlocked.Increment(ref open);
                    }
                }
                while (!response.Canceled);
            }
        }))];
        for (int round = 1; round <= 100 || (Volatile.Read(ref open) == 0 && round <= 10_000); round++)
        {
            Volatile.Write(ref granted, round);
            Volatile.Write(ref start, member.Machine.Store.CurrentRevision + 1);
            await member.Services.Auth.RoleGrantPermissionAsync(Grant("b", "secret"), root);
            await Task.WhenAll(PutAsync(2 * round), PutAsync(2 * round));
            await member.Services.Auth.RoleRevokePermissionAsync(new AuthRoleRevokePermissionRequest { Role = "b", Key = ByteString.CopyFromUtf8("secret") }, root);
            await Task.WhenAll(PutAsync((2 * round) + 1), PutAsync((2 * round) + 1));
        }
        Volatile.Write(ref over, true);
        await Task.WhenAll(watchers).WaitAsync(Deadline.Limit);
        Assert.NotEqual(0, open);

        Task PutAsync(int value) => member.Services.Kv
            .PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("secret"), Value = ByteString.CopyFromUtf8(value.ToString(CultureInfo.InvariantCulture)) }, root).AsTask();
    }

    private static async Task LoseAsync(AuthService auth, string what, CallContext root)
    {
        switch (what)
        {
            case "role":
                await auth.UserRevokeRoleAsync(new AuthUserRevokeRoleRequest { Name = "bob", Role = "b" }, root);
                break;
            case "permission":
                await auth.RoleRevokePermissionAsync(
                    new AuthRoleRevokePermissionRequest { Role = "b", Key = ByteString.CopyFromUtf8("b"), RangeEnd = ByteString.CopyFromUtf8("c") }, root);
                break;
            case "user":
                await auth.UserDeleteAsync(new AuthUserDeleteRequest { Name = "bob" }, root);
                break;
            default:
                await auth.UserChangePasswordAsync(new AuthUserChangePasswordRequest { Name = "bob", Password = "new" }, root);
                break;
        }
    }

    private static AuthRoleGrantPermissionRequest Grant(string role, string key) => new()
    {
        Name = role, Perm = new Permission { PermType = Permission.Types.Type.Readwrite, Key = ByteString.CopyFromUtf8(key) },
    };

    private static CallContext Call(string? token) => new() { Token = token };

    /// <summary>A Watch call made as a given user.</summary>
    private sealed class Watching : IAsyncDisposable
    {
        private readonly FakeRequests<WatchRequest> _requests = new();
        private readonly CancellationTokenSource _end = new();
        private readonly Task _running;

        public Watching(RunningMember member, string? token) =>
            _running = member.Services.Watch.WatchAsync(_requests, Responses, new CallContext { Token = token, Cancellation = _end.Token });

        public FakeResponses<WatchResponse> Responses { get; } = new();

        public static async Task<Watching> StartAsync(RunningMember member, string? token, string key)
        {
            var watch = new Watching(member, token);
            watch.Create(key);
            WatchResponse created = await watch.Responses.NextAsync();
            Assert.Equal((true, ""), (created.Created, created.CancelReason));
            return watch;
        }

        public void Create(string key, long start = 0) =>
            _requests.Send(new WatchRequest { CreateRequest = new WatchCreateRequest { Key = ByteString.CopyFromUtf8(key), StartRevision = start } });

        public async Task<string> NextValueAsync() => (await Responses.NextAsync()).Events[0].Kv.Value.ToStringUtf8();

        public async ValueTask DisposeAsync()
        {
            await _end.CancelAsync();
            await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _end.Dispose();
        }
    }
}
