using EtcdNet.Api.Rpc;
using EtcdNet.Api.V2.Auth;
using EtcdNet.Core;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Policies;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Testing;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Host.Tests.Http.V2;

/// <summary>Tests that the limit gates delay repeated failures, using a manual clock.</summary>
public sealed class PacingTests : IDisposable
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);
    private readonly ManualTimeProvider _time = new();
    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Only_failed_v2_deletions_are_delayed()
    {
        await using RunningMember member = await V2KeyAuthorizationTests.StartAsync(_directory);
        var gate = new V2LimitGate(await LimitAsync(member));
        var delete = new Request { Method = "DELETE" };
        for (int i = 0; i < 5; i++)
            (await gate.EnterAsync("ann", delete, bytes: 1)).Dispose();

        using V2Admission first = await gate.EnterAsync("ann", delete, bytes: 1);
        Assert.True(first.ChargeErrorAsync(1).IsCompleted);
        using V2Admission second = await gate.EnterAsync("ann", delete, bytes: 1);
        await AssertDelayedAsync(second.ChargeErrorAsync(1));
    }

    [Fact]
    public async Task Failed_logins_of_both_APIs_are_delayed_but_successful_ones_are_not()
    {
        await using RunningMember member = await V2KeyAuthorizationTests.StartAsync(_directory);
        ClientLimiter limiter = await LimitAsync(member);
        var gate = new LimitGate(limiter, verifiesCertificates: false);

        Assert.True(new V2LimitGate(limiter).PaceFailedLoginAsync(0).IsCompleted);
        Assert.True(LogInAsync(succeeds: true).IsCompletedSuccessfully);
        await Assert.ThrowsAsync<EtcdException>(() => AssertDelayedAsync(LogInAsync(succeeds: false)));

        Task LogInAsync(bool succeeds) => gate.UnaryAsync<AuthenticateRequest, AuthenticateResponse>(
            new AuthenticateRequest(), call: null!, new CallContext(),
            (_, _) => succeeds ? new(new AuthenticateResponse()) : throw EtcdError.AuthFailed.ToException()).AsTask();
    }

    private async Task<ClientLimiter> LimitAsync(RunningMember member)
    {
        PolicyEnforcer enforcer = member.EnablePolicy(static (limit, _) => Assert.Fail(limit), _time);
        await enforcer.ApplyAsync(new Policy { Default = new ClientLimits { RequestsPerSecond = 1, Burst = 1 } });
        return enforcer.Clients;
    }

    private Task AssertDelayedAsync(Task delayed)
    {
        Assert.False(delayed.IsCompleted);
        _time.Advance(TimeSpan.FromSeconds(1));
        return delayed.WaitAsync(s_limit);
    }
}
