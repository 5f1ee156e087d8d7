using Grpc.Core;

namespace EtcdNet.Floor;

/// <summary>Answers each call with an empty message.</summary>
internal sealed class IdleService : Idle.IdleBase
{
    private readonly Task<Nothing> _nothing = Task.FromResult(new Nothing());

    /// <inheritdoc/>
    public override Task<Nothing> Call(Nothing request, ServerCallContext context) => _nothing;
}
