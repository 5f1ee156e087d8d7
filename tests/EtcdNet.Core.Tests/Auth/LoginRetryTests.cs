using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Tests.Cluster;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Tests.Auth;

/// <summary>Tests that transient login failures are reported in a form that the Go client's watches survive.</summary>
public sealed class LoginRetryTests
{
    [Fact]
    public async Task A_login_is_repeated_after_a_leader_change()
    {
        var failures = new Queue<EtcdError>([EtcdError.LeaderChanged, EtcdError.TimeoutDueToLeaderFail]);
        Assert.Equal("token", await LoginRetry.RunAsync(
            () => failures.TryDequeue(out var failure) ? throw failure.ToException() : ValueTask.FromResult("token"),
            hasLeader: static () => true));
    }

    [Fact]
    public async Task Temporary_failures_are_unavailable_with_a_message_that_is_not_one_of_etcd()
    {
        (EtcdError Cause, int Attempts)[] cases =
        [
            (EtcdError.LeaderChanged, LoginRetry.MaxAttempts), (EtcdError.Timeout, 1), (EtcdError.NoLeader, 1),
            (EtcdError.TimeoutWaitAppliedIndex, 1), (EtcdError.Stopped, 1), (EtcdError.RequestTooManyRequests, 1),
        ];
        foreach ((EtcdError cause, int attempts) in cases)
        {
            string message = $"login failed, try again: {cause.Message}";
            Assert.Equal((GrpcStatus.Unavailable, message, attempts), await FailAsync(cause));
        }
    }

    [Fact]
    public async Task A_timeout_without_a_leader_names_that_cause()
    {
        Assert.Equal(
            (GrpcStatus.Unavailable, "login failed, try again: etcdserver: no leader", 1),
            await FailAsync(EtcdError.Timeout, hasLeader: false));
        Assert.EndsWith(EtcdError.Stopped.Message, (await FailAsync(EtcdError.Stopped, hasLeader: false)).Message);
    }

    [Fact]
    public async Task Permanent_failures_are_unchanged()
    {
        foreach (EtcdError cause in (EtcdError[])[EtcdError.AuthFailed, EtcdError.AuthNotEnabled])
            Assert.Equal((cause.Code, cause.Message, 1), await FailAsync(cause));
    }

    [Fact]
    public async Task A_member_without_a_quorum_tells_the_client_to_try_again()
    {
        await using var world = new ClusterWorld(2) { RequestTimeout = TimeSpan.FromSeconds(1) };
        await world.StartAllAsync();
        await world.StopAsync(2);
        var request = new AuthenticateRequest { Name = "root", Password = "root" };
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(
            async () => await world[1].Services.Auth.AuthenticateAsync(request, new CallContext()));
        Assert.Equal(GrpcStatus.Unavailable, error.Code);
        Assert.StartsWith("login failed, try again: etcdserver: ", error.Message, StringComparison.Ordinal);
    }

    private static async Task<(GrpcStatus Code, string Message, int Attempts)> FailAsync(
        EtcdError cause, bool hasLeader = true)
    {
        int attempts = 0;
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(async () => await LoginRetry.RunAsync<string>(
            () =>
            {
                attempts++;
                throw cause.ToException();
            },
            () => hasLeader));
        return (error.Code, error.Message, attempts);
    }
}
