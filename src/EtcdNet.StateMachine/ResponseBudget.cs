using EtcdNet.Protocol;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.StateMachine;

/// <summary>
/// Limits the memory of a response that must be built entirely in memory. Only the member that serves the client
/// creates a budget, so members may use different limits.
/// </summary>
internal sealed class ResponseBudget(long bytesMax)
{
    // Approximate size of a KeyValue message and its fields, including the runtime's object headers.
    private const int PairOverheadBytes = 200;

    private long _taken;

    /// <summary>True if the limit was exceeded. The response is then incomplete and must be discarded.</summary>
    public bool IsExceeded => _taken > bytesMax;

    /// <summary>The bytes reserved so far.</summary>
    public long Taken => _taken;

    /// <summary>Reserves memory for one key-value pair.</summary>
    /// <returns>False if the limit is exceeded; all later calls then fail too.</returns>
    public bool TryTake(long bytes)
    {
        if (!IsExceeded)
            _taken += bytes + PairOverheadBytes;
        return !IsExceeded;
    }

    /// <summary>Releases the memory of a pair. The limit must not be exceeded.</summary>
    public void Return(long bytes) => _taken -= bytes + PairOverheadBytes;

    /// <summary>Creates the error for a request that was rejected before it changed anything.</summary>
    /// <param name="advice">What the client can do instead.</param>
    public EtcdException Rejection(string advice) => Error($"it would take more than {bytesMax >> 20} MiB of memory; {advice}");

    /// <summary>Creates the error for a request that was applied but whose response is too large to return.</summary>
    /// <param name="revision">The revision at which the request was applied.</param>
    public EtcdException AppliedButTooLarge(long revision) =>
        Error($"the request was applied at revision {revision}, but its response needs more than "
            + $"{bytesMax >> 20} MiB of memory; do not repeat it");

    private static EtcdException Error(string detail) =>
        new(GrpcStatus.ResourceExhausted, $"etcdserver: response is too large: {detail}")
        { Limit = Limit.ResponseSize };
}
