using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Services;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Errors;
using EtcdNet.Storage.Records;
using Google.Protobuf;
using Serilog.Core;

namespace EtcdNet.Core.Tests.Auth;

public sealed class AuthStatusTests
{
    [Fact]
    public async Task A_downgrade_during_the_read_makes_the_request_need_permission_again()
    {
        var machine = new StateMachine.StateMachine(new MemoryBackend(), minLeaseTtl: 1);
        machine.Members.SetClusterVersion("3.7.0");
        var reads = new FakeConsensus();
        var tokens = new NoTokens();
        var passwords = new Passwords(4);
        var service = new AuthService(
            machine, new DenyingProposer(), reads, new ConsensusState(1, 7),
            new AuthGuard(machine.Auth, machine.Leases, tokens, serving: null!), tokens, passwords,
            new AuthQuota(machine, static () => 0), new AuditLog(Logger.None), Logger.None);
        Assert.False((await service.AuthStatusAsync(new AuthStatusRequest(), new CallContext())).Enabled);

        reads.OnWait = () =>
        {
            machine.Members.SetClusterVersion("3.6.0");
            return ValueTask.CompletedTask;
        };

        EtcdException error = await Assert.ThrowsAsync<EtcdException>(
            async () => await service.AuthStatusAsync(new AuthStatusRequest(), new CallContext()));
        Assert.Equal(EtcdError.PermissionDenied.Message, error.Message);
    }

    /// <summary>Stands for the state machine, which checks permissions when it applies a request.</summary>
    private sealed class DenyingProposer : StubProposer
    {
        public override ValueTask<IMessage> ProposeAsync(InternalRaftRequest request, CancellationToken cancellation) =>
            ValueTask.FromException<IMessage>(EtcdError.PermissionDenied.ToException());
    }

    private sealed class NoTokens : ITokenProvider
    {
        public string NewPrefix() => throw new NotSupportedException();

        public string Issue(string user, ulong revision, string applied) => throw new NotSupportedException();

        public ValueTask<Caller?> IdentifyAsync(string token, ulong revision, CancellationToken cancellation) =>
            throw new NotSupportedException();
    }
}
