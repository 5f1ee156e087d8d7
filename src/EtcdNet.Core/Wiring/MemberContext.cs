using EtcdNet.Core.Consensus;
using EtcdNet.Core.Options;
using EtcdNet.Core.Persistence;
using EtcdNet.Runtime;
using Serilog;

namespace EtcdNet.Core.Wiring;

/// <summary>What all components of a member are built from.</summary>
/// <param name="Options">The member's settings.</param>
/// <param name="Storage">The recovered storage.</param>
/// <param name="Core">The consensus components.</param>
/// <param name="Time">The clock.</param>
/// <param name="Log">The process log.</param>
/// <param name="Stopping">Cancelled at shutdown to close client streams.</param>
internal sealed record MemberContext(
    MemberOptions Options, MemberStorage Storage, MemberCore Core, TimeProvider Time, ILogger Log,
    CancellationToken Stopping)
{
    public StateMachine.StateMachine Machine => Storage.Machine;

    public WorkLanes Lanes { get; } = new();
}
