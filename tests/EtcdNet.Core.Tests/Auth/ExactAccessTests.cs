using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Services;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Storage.Records;
using Google.Protobuf;
using Serilog.Core;
using Access = EtcdNet.Protocol.Authpb.Permission.Types.Type;

namespace EtcdNet.Core.Tests.Auth;

/// <summary>Tests what a proposer rejects although every member would apply it.</summary>
public sealed class ExactAccessTests : IAsyncLifetime
{
    private const string Inexact = "m\uFFFDller";

    private readonly StateMachine.StateMachine _machine = new(new MemoryBackend(), minLeaseTtl: 1);
    private readonly FakeConsensus _reads = new();
    private readonly DirectProposer _proposer;
    private readonly AuthQuota _quota;

    // The guard asks this member whether it has caught up.
    private readonly ClusterWorld _world = new(1);
    private AuthService _service = null!;

    public ExactAccessTests() => (_proposer, _quota) = (new(_machine), new(_machine, static () => 0));

    public async ValueTask InitializeAsync()
    {
        await _world.StartAllAsync();
        await ClusterWorld.RetryAsync(async () => await _world[1].Serving.CatchUpAsync(CancellationToken.None));
        _service = new AuthService(
            _machine, _proposer, _reads, new ConsensusState(1, 7), Guard(null), tokens: null!,
            new Passwords(4), _quota, new AuditLog(Logger.None), Logger.None);
        _proposer.Apply(new() { AuthRoleAdd = new() { Name = "r" } });
        Apply(Grant(Access.Read, ""));
    }

    public ValueTask DisposeAsync() => _world.DisposeAsync();

    [Fact]
    public async Task A_successful_grant_leaves_exactly_its_own_access()
    {
        int seed = Testing.TestSeed.Next();
        var random = new Random(seed);
        for (int round = 0; round < 2_000; round++)
        {
            AuthRoleGrantPermissionRequest grant = Grant((Access)random.Next(3), new string('b', random.Next(3)));
            AuthView before = _machine.Auth.View;
            if (await ErrorAsync(grant) is { } error)
            {
                Assert.Equal(EtcdError.WiderAccessRemains.Message, error);
                Assert.Same(before, _machine.Auth.View);
                Assert.NotEmpty(OtherTypes(grant));
                await _service.RoleRevokePermissionAsync(
                    new() { Role = "r", Key = grant.Perm.Key, RangeEnd = grant.Perm.RangeEnd }, new CallContext());
                Assert.Null(await ErrorAsync(grant));
            }
            Assert.True(grant.Perm.PermType == Access.Readwrite || !OtherTypes(grant).Any(), $"seed {seed}");
            Assert.Null(await ErrorAsync(grant));
        }

        IEnumerable<Permission> OtherTypes(AuthRoleGrantPermissionRequest grant) =>
            _machine.Auth.View.RoleOf("r")!.Permissions.Where(
                one => one.IsFor("a"u8, grant.Perm.RangeEnd.Span) && (int)one.Type != (int)grant.Perm.PermType);
    }

    [Fact]
    public async Task A_lagging_member_catches_up_before_it_checks_a_grant()
    {
        _reads.OnWait = () =>
        {
            Apply(Grant(Access.Write, "b"));
            return ValueTask.CompletedTask;
        };
        Assert.Equal(EtcdError.WiderAccessRemains.Message, await ErrorAsync(Grant(Access.Read, "b")));
        Assert.Equal(2, _machine.Auth.View.RoleOf("r")!.Permissions.Count());
    }

    [Fact]
    public async Task A_grant_fails_if_a_wider_one_overtakes_it()
    {
        _proposer.Overtaking = new() { AuthRoleGrantPermission = Grant(Access.Readwrite, "b") };
        Assert.Equal(EtcdError.WiderAccessRemains.Message, await ErrorAsync(Grant(Access.Read, "b")));
    }

    [Fact]
    public async Task A_stored_name_that_has_lost_bytes_can_only_be_removed_by_that_name()
    {
        _proposer.Apply(new() { AuthRoleAdd = new() { Name = Inexact } });
        var call = new CallContext();
        foreach (string name in (string[])[Inexact, "m\uDCFCller"])
        {
            await RejectedAsync(() => _service.RoleAddAsync(new() { Name = name }, call));
            await RejectedAsync(() => _service.RoleGrantPermissionAsync(new() { Name = name }, call));
            await RejectedAsync(() => _service.UserGrantRoleAsync(new() { User = "u", Role = name }, call));
        }
        await RejectedAsync(() => _service.RoleDeleteAsync(new() { Role = "m\uDCFCller" }, call));
        await _service.RoleDeleteAsync(new() { Role = Inexact }, call);
        Assert.Null(_machine.Auth.View.RoleOf(Inexact));

        static async Task RejectedAsync<T>(Func<ValueTask<T>> send) => Assert.Contains(
            "must be UTF-8", (await Assert.ThrowsAsync<EtcdException>(async () => await send())).Message,
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task Nobody_becomes_a_user_whose_name_has_lost_bytes()
    {
        AddUser(Inexact, "root");
        AddUser("root", "root");
        _proposer.Apply(new() { AuthEnable = new() });
        AuthGuard guard = Guard(new Caller(Inexact, _machine.Auth.View.Revision));
        await FailsAsync(EtcdError.InvalidAuthToken, async () => await guard.IdentifyAsync(new() { Token = "t" }));
        Assert.Equal("", (await guard.IdentifyAsync(new() { CertificateUser = Inexact })).Name);
        await FailsAsync(
            EtcdError.AuthFailed,
            async () => await _service.AuthenticateAsync(new() { Name = Inexact, Password = "pw" }, new()));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_void_permission_is_denied_before_proposing_and_still_counts_in_the_log(bool isTokenNewer)
    {
        AddUser("root", "root");
        AddUser("bob", "r");
        _proposer.Apply(new() { AuthRoleAdd = new() { Name = Inexact } });
        Apply(new() { Name = Inexact, Perm = Grant(Access.Write, "").Perm });
        _proposer.Apply(new() { AuthEnable = new() });
        var bob = new Caller("bob", _machine.Auth.View.Revision + 1);
        var grant = new InternalRaftRequest
        {
            Header = new() { Username = "root" },
            AuthUserGrantRole = new() { User = "bob", Role = Inexact },
        };
        if (isTokenNewer)
            _proposer.Overtaking = grant;
        else
            _proposer.Apply(grant);
        AuthGuard guard = Guard(bob);
        var put = new InternalRaftRequest { Put = new() { Key = ByteString.CopyFromUtf8("a") } };

        await FailsAsync(
            EtcdError.PermissionDenied,
            async () => await guard.ProposeAsync(_proposer, put, new() { Token = "t" }, CancellationToken.None));

        if (isTokenNewer)
            _proposer.Apply(grant);
        put.Header = new() { Username = bob.Name, AuthRevision = bob.Revision };
        Assert.IsType<PutResponse>(_proposer.Apply(put));
    }

    [Fact]
    public async Task Lists_reserve_the_memory_of_their_responses()
    {
        string name = new('x', 10_000);
        _proposer.Apply(new() { AuthRoleAdd = new() { Name = name } });
        AddUser(name, name);
        Apply(Grant(Access.Read, name));
        Func<CallContext, Task<IMessage>>[] lists =
        [
            async call => await _service.UserListAsync(new(), call),
            async call => await _service.RoleListAsync(new(), call),
            async call => await _service.UserGetAsync(new() { Name = name }, call),
            async call => await _service.RoleGetAsync(new() { Role = "r" }, call),
        ];
        foreach (Func<CallContext, Task<IMessage>> list in lists)
        {
            var call = new CallContext();
            int size = (await list(call)).CalculateSize();
            using var memory = call.Memory;
            Assert.InRange(memory.Bytes, size, 3 * size);
        }
    }

    [Theory]
    [InlineData("root", true)]
    [InlineData("bob", false)]
    public async Task Only_the_requests_of_administrators_hold_memory_that_others_need(string user, bool holds)
    {
        AddUser("root", "root");
        AddUser("bob", "r");
        _proposer.Apply(new() { AuthEnable = new() });
        AuthRoleGrantPermissionRequest large = Grant(Access.Readwrite, new string('b', 250_000));
        string? concurrent = "not proposed";
        _proposer.Proposing = () =>
            concurrent = Record.Exception(() => _quota.Reserve(new() { AuthRoleGrantPermission = large }))?.Message;

        Exception? error = await Record.ExceptionAsync(
            async () => await _service.RoleGrantPermissionAsync(large, new() { CertificateUser = user }));

        Assert.Equal(holds ? null : EtcdError.PermissionDenied.Message, error?.Message);
        Assert.Equal(holds ? EtcdError.RequestTooManyRequests.Message : null, concurrent);
    }

    private static async Task FailsAsync(EtcdError error, Func<Task> send) =>
        Assert.Equal(error.Message, (await Assert.ThrowsAsync<EtcdException>(send)).Message);

    private static AuthRoleGrantPermissionRequest Grant(Access type, string end) => new()
    {
        Name = "r",
        Perm = new() { PermType = type, Key = ByteString.CopyFromUtf8("a"), RangeEnd = ByteString.CopyFromUtf8(end) },
    };

    private AuthGuard Guard(Caller? caller) =>
        new(_machine.Auth, _machine.Leases, new AnyToken(caller), _world[1].Serving);

    private void Apply(AuthRoleGrantPermissionRequest grant) =>
        _proposer.Apply(new() { AuthRoleGrantPermission = grant });

    private void AddUser(string name, string role)
    {
        string hash = Convert.ToBase64String(System.Text.Encoding.ASCII.GetBytes(Bcrypt.Hash("pw", Bcrypt.CostMin)));
        _proposer.Apply(new() { AuthUserAdd = new() { Name = name, HashedPassword = hash } });
        _proposer.Apply(new() { AuthUserGrantRole = new() { User = name, Role = role } });
    }

    private async Task<string?> ErrorAsync(AuthRoleGrantPermissionRequest grant) =>
        (await Record.ExceptionAsync(async () => await _service.RoleGrantPermissionAsync(grant, new())))?.Message;

    private sealed class DirectProposer(StateMachine.StateMachine machine) : StubProposer
    {
        /// <summary>Another member's entry, which is applied before a proposal.</summary>
        public InternalRaftRequest? Overtaking { get; set; }

        public Action? Proposing { get; set; }

        public IMessage Apply(InternalRaftRequest request)
        {
            StateMachine.ApplyResult result = machine.Apply(machine.ConsistentIndex + 1, 2, request);
            return result.Response ?? throw result.Error!;
        }

        public override ValueTask<IMessage> ProposeAsync(InternalRaftRequest request, CancellationToken cancellation)
        {
            Proposing?.Invoke();
            if (Overtaking is not null)
                Apply(Overtaking);
            return new(Apply(request));
        }
    }

    private sealed class AnyToken(Caller? caller) : ITokenProvider
    {
        public string NewPrefix() => "";

        public string Issue(string user, ulong revision, string applied) => applied;

        public ValueTask<Caller?> IdentifyAsync(string token, ulong revision, CancellationToken cancellation) =>
            new(caller);
    }
}
