using System.Threading.Tasks.Sources;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Server.Consensus;

/// <summary>
/// A proposal whose client waits. Exactly one party settles it: the one that removes it from <see cref="PendingProposals"/>. Not pooled: a new one lies beside
/// its request in memory, and an old one that points to new objects costs the garbage collector more.
/// </summary>
internal sealed class PendingProposal : IValueTaskSource<IMessage>
{
    // The applier must not run the code of clients.
    private ManualResetValueTaskSourceCore<IMessage> _core = new() { RunContinuationsAsynchronously = true };
    private bool _isCompleted;

    /// <summary>See <see cref="PendingProposals.Add"/>.</summary>
    public PendingProposal(
        ulong id, InternalRaftRequest? request, ReadOnlyMemory<byte> data, long deadline, bool isClientDeadline,
        IProposalClient? client)
    {
        (Id, Data, Deadline, IsClientDeadline, Client) = (id, data, deadline, isClientDeadline, client);
        Request = request;
        if (Request is { Put: not null } or { Txn: not null } or { DeleteRange: not null })
            PostAnswer = client?.PostAnswer;
    }

    /// <summary>Request id in the entry's header.</summary>
    public ulong Id { get; }

    /// <summary>
    /// The request as every member reads it from the entry, so that this member's applier need not parse it again.
    /// Null for a configuration change.
    /// </summary>
    public InternalRaftRequest? Request { get; }

    /// <summary>The bytes that were proposed; with the id they prove that an entry is this proposal.</summary>
    public ReadOnlyMemory<byte> Data { get; }

    /// <summary>Who wants to know when the request was applied, or null.</summary>
    public IProposalClient? Client { get; }

    /// <summary>Where the client is told together with others (<see cref="AnswerBatches"/>); null when it is told alone.</summary>
    public Action<IThreadPoolWorkItem>? PostAnswer { get; }

    /// <summary>When the wait ends with a time-out, in ticks of the time provider.</summary>
    public long Deadline { get; }

    /// <summary>The deadline is the client's own, not the limit of this member.</summary>
    public bool IsClientDeadline { get; }

    /// <summary>The client's code goes on within the call that settles this: for threads of the pool that hold nothing. False from the start.</summary>
    public bool ContinuesHere
    {
        set => _core.RunContinuationsAsynchronously = !value;
    }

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
