using EtcdNet.Core.Auth;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Options;
using EtcdNet.Core.Persistence;
using EtcdNet.Core.Serving;
using EtcdNet.Memory;
using EtcdNet.StateMachine.Auth;
using Serilog;

namespace EtcdNet.Core.Wiring;

/// <summary>Wires up a member's authentication and authorization.</summary>
internal sealed class MemberAuth
{
    public MemberAuth(MemberContext context, MemberServing serving)
    {
        (MemberOptions options, MemberStorage storage, MemberCore core, TimeProvider time, ILogger log, _) = context;
        StateMachine.StateMachine machine = context.Machine;
        Tokens = options.AuthToken.Jwt is { } jwt
            ? new JwtTokens(jwt, time)
            : new SimpleTokens(
                options.AuthToken.SimpleLifetime, core.Reads, () => core.State.AppliedIndex, storage.Entries.LastIndex,
                time)
            {
                BytesMax = () => MemoryShares.Heap.Tokens.Of(options.HeapLimit()),
                Dropped = options.TokensDropped,
            };
        if (Tokens is SimpleTokens simple && storage.Tokens is { } kept)
            simple.Remember(new TokenPersistence(kept, machine.ConsistentIndex, () => machine.Auth.View.Revision));
        machine.Auth.Observer = Tokens as IAuthObserver;
        Guard = new AuthGuard(machine.Auth, machine.Leases, Tokens, serving);
        AuthNames.WarnOfUnusable(machine.Auth.View, log);
        Passwords = new Passwords(options.BcryptCost);
        if (options.Root is { } root)
            RootUserBootstrap = new(root, machine, storage.Log.Reader, core.Proposer, core.Reads, Passwords, time, log);
    }

    public ITokenProvider Tokens { get; }

    public AuthGuard Guard { get; }

    public Passwords Passwords { get; }

    /// <summary>Creates the root user and enables authentication; null without a root password.</summary>
    public RootUserBootstrap? RootUserBootstrap { get; }

    /// <summary>Stops the token provider. Call after the applier has stopped, before the storage is closed.</summary>
    public void StopTokens() => (Tokens as IDisposable)?.Dispose();
}
