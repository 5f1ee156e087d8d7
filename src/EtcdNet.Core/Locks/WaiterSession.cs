using EtcdNet.Core.Calls;
using EtcdNet.Memory;
using Google.Protobuf;

namespace EtcdNet.Core.Locks;

/// <summary>Counts a Lock, Campaign or Observe call and its watchers as a session in the memory budget.</summary>
internal sealed class WaiterSession : IDisposable
{
    private const int FixedBytes = 8 << 10;

    // The request, the waiter's and its predecessor's keys, and both ends of the queue's range contain the name.
    private const long NameCopies = 5;

    private readonly MemoryAccount _account;
    private readonly long _bytes;

    /// <exception cref="MemoryBudgetException">There is no room.</exception>
    public WaiterSession(CallContext call, ByteString name, ByteString? value = null)
    {
        (_account, _bytes) = (call.Memory.Account, FixedBytes + (NameCopies * name.Length) + (value?.Length ?? 0));
        if (!_account.TryAddSession(_bytes))
            throw new MemoryBudgetException();
    }

    public void Dispose() => _account.RemoveSession(_bytes);
}
