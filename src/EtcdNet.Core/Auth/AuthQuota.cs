using EtcdNet.Protocol;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Auth;

/// <summary>
/// Rejects a user, role, grant or permission that does not fit in the memory quota, before it is proposed. Requests
/// that add nothing always pass. Thread-safe.
/// </summary>
/// <param name="machine">The state.</param>
/// <param name="freeBytes">Returns the unused part of the memory quota.</param>
internal sealed class AuthQuota(StateMachine.StateMachine machine, Func<long> freeBytes)
{
    // This much is available even if keys fill the quota, so that a full cluster can still be secured and administered.
    private const long GuaranteedBytes = 4 << 20;

    // At most a twelfth of the estimate is stored, which leaves most of a snapshot's 256 MiB head to other state.
    private const long BytesMax = 1 << 30;

    private readonly Lock _gate = new();
    private long _reservedBytes;

    /// <summary>Reserves memory for a request. Pass the result to <see cref="Release"/> once it is applied.</summary>
    /// <param name="request">The request.</param>
    /// <param name="isAdmin">
    /// False to check the request without reserving anything, so that callers who will be denied cannot block others.
    /// </param>
    /// <exception cref="EtcdException">ResourceExhausted.</exception>
    public long Reserve(InternalRaftRequest request, bool isAdmin = true)
    {
        long bytes = AuthMemory.GrowthOf(request, machine.Auth.View);
        if (bytes == 0)
            return 0;
        lock (_gate)
        {
            long used = machine.Auth.View.MemoryBytes;
            // The alarm may come from a member with less memory.
            bool hasAlarm = machine.Alarms.HasNoSpace;
            long room = Math.Clamp(Math.Max(hasAlarm ? 0 : freeBytes(), GuaranteedBytes - used), 0, Left(used));
            if (bytes > room)
                throw hasAlarm ? EtcdError.NoSpace.ToException() : Full(used, bytes, room);
            // Every member may be admitting requests for the same room.
            if (_reservedBytes > 0 && (_reservedBytes + bytes) * Math.Max(1, machine.Members.Members.Count) > room)
                throw EtcdError.TooManyRequests(Limit.AuthMemory);
            if (!isAdmin)
                return 0;
            _reservedBytes += bytes;
            return bytes;
        }
    }

    public void Release(long bytes)
    {
        lock (_gate)
            _reservedBytes -= bytes;
    }

    private static long Left(long used) => Math.Max(0, BytesMax - used);

    private static EtcdException Full(long used, long bytes, long room) => new(
        GrpcStatus.ResourceExhausted,
        $"etcdserver: no memory for more users, roles or permissions: they take {used} bytes, the request needs "
        + $"{bytes}, and {room} are free; delete some"
        + (bytes > Left(used) ? "" : ", or restart the members with a higher memory limit"))
    { Limit = Limit.AuthMemory };
}
