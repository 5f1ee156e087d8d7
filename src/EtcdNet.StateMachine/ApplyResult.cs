using EtcdNet.StateMachine.Errors;
using Google.Protobuf;

namespace EtcdNet.StateMachine;

/// <summary>
/// The result of applying a log entry. Both fields are null if the entry has no response, no client is waiting for it,
/// or it was already applied.
/// </summary>
/// <param name="Response">The response. Only the revision is set in its header.</param>
/// <param name="Error">
/// Why the request was rejected, with no change to the state. The exception is a request that was applied but whose
/// response exceeds <see cref="Mvcc.MvccStore.ResponseBytesMax"/>; the error message then says so.
/// </param>
public readonly record struct ApplyResult(IMessage? Response, EtcdException? Error)
{
    /// <summary>Creates a successful result.</summary>
    public static ApplyResult Of(IMessage response) => new(response, null);

    /// <summary>Creates the result of a rejected request.</summary>
    public static ApplyResult Rejected(EtcdError error) => new(null, error.ToException());
}

/// <summary>
/// Thrown when a checkpoint's records or metadata differ from what was written. None of its data may be served; an
/// older checkpoint or a snapshot from the leader may allow recovery.
/// </summary>
public sealed class StateCorruptedException(string detail) : Exception($"the stored state is damaged: {detail}");

/// <summary>
/// Thrown for a committed entry that this version cannot apply. The member must stop, or its state would diverge from
/// that of members that can apply the entry.
/// </summary>
public sealed class UnknownEntryException(ulong index, string detail)
    : Exception($"entry {index} cannot be applied by this version: {detail}");
