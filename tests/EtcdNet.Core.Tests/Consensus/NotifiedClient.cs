using System.Runtime.CompilerServices;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Core.Tests.Consensus;

/// <summary>A client that runs test code on the applier while the applier notifies it of its result.</summary>
internal sealed class NotifiedClient(Action onApplier) : SynchronizationContext
{
    /// <summary>Proposes a put. Call it while the applier is paused.</summary>
    public Task PutAsync(RunningMember member, PutRequest put)
    {
        var answered = new TaskCompletionSource<IMessage>(TaskCreationOptions.RunContinuationsAsynchronously);
#pragma warning disable CA2012 // The awaiter only registers the continuation, which consumes the result.
        ValueTask<IMessage> proposal = member.Consensus.Proposer.ProposeAsync(new() { Put = put }, default);
        ValueTaskAwaiter<IMessage> awaiter = proposal.GetAwaiter();
#pragma warning restore CA2012
        SynchronizationContext? previous = Current;
        SetSynchronizationContext(this);
        awaiter.OnCompleted(() => answered.SetFromTask(proposal.AsTask()));
        SetSynchronizationContext(previous);
        return answered.Task;
    }

    public override void Post(SendOrPostCallback d, object? state)
    {
        d(state);
        onApplier();
    }
}
