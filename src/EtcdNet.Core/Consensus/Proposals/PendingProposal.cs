using System.Threading.Tasks.Sources;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Core.Consensus.Proposals;

/// <summary>
/// A proposal whose client is waiting. The thread that removes it from <see cref="PendingProposals"/> must complete it.
/// Instances are not pooled: a new instance is in gen0 with its request, whereas a pooled one would be in an older
/// generation, where references to gen0 objects cost the GC more.
/// </summary>
internal sealed class PendingProposal : IValueTaskSource<IMessage>
{
    // The applier must not run client continuations.
    private ManualResetValueTaskSourceCore<IMessage> _core = new() { RunContinuationsAsynchronously = true };
    private bool _isCompleted;

    /// <summary>See <see cref="PendingProposals.Add"/>.</summary>
    public PendingProposal(
        ulong id, InternalRaftRequest? request, ReadOnlyMemory<byte> data, long deadline, IProposalClient? client)
    {
        (Id, Data, Deadline, Client) = (id, data, deadline, client);
        Request = request;
    }

    /// <summary>Request id in the entry's header.</summary>
    public ulong Id { get; }

    /// <summary>
    /// The request as every member parses it from the entry, so that the local applier can skip parsing. Null for a
    /// configuration change.
    /// </summary>
    public InternalRaftRequest? Request { get; }

    /// <summary>The proposed bytes. Together with the ID, they identify this proposal's entry.</summary>
    public ReadOnlyMemory<byte> Data { get; }

    /// <summary>The client to notify of the apply timing, or null.</summary>
    public IProposalClient? Client { get; }

    /// <summary>The clock timestamp at which the member's request timeout ends the wait.</summary>
    public long Deadline { get; }

    public ValueTask<IMessage> Task => new(this, _core.Version);

    /// <summary>Sets the response. Only the first outcome counts, so it is safe to repeat after a failure.</summary>
    public void Complete(IMessage response)
    {
        if (!Interlocked.Exchange(ref _isCompleted, true))
            _core.SetResult(response);
    }

    /// <summary>Sets an error. Only the first outcome counts.</summary>
    public void Fail(Exception error)
    {
        if (!Interlocked.Exchange(ref _isCompleted, true))
            _core.SetException(error);
    }

    /// <exception cref="InvalidOperationException">There is no outcome yet.</exception>
    public IMessage GetResult(short token) => _core.GetResult(token);

    public ValueTaskSourceStatus GetStatus(short token) => _core.GetStatus(token);

    public void OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _core.OnCompleted(continuation, state, token, flags);
}
