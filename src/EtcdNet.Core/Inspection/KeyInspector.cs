using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Core.Consensus;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Inspection;
using EtcdNet.StateMachine.Usage;
using Google.Protobuf;

namespace EtcdNet.Core.Inspection;

/// <summary>
/// Implements the methods of etcdnetpb.Inspection that read keys. Like a Range request, each call is linearizable, and
/// its authorization is checked again after the read. A response depends only on keys that the caller may read.
/// </summary>
public sealed class KeyInspector : IDisposable
{
    // The number of usage scans and searches that may be pending. One of them runs, and the others wait.
    private const int ScansMax = 8;

    private const int ScanAttemptsMax = 3;
    private const int StopTimeoutMilliseconds = 10_000;

    private readonly StateMachine.StateMachine _machine;
    private readonly MemberCore _core;
    private readonly AuthGuard _guard;
    private readonly WorkLanes _lanes;
    private readonly SemaphoreSlim _scanner = new(1);
    private readonly CancellationTokenSource _closed = new();
    private int _scans;

    internal KeyInspector(StateMachine.StateMachine machine, MemberCore core, AuthGuard guard, WorkLanes lanes)
    {
        _machine = machine;
        _core = core;
        _guard = guard;
        _lanes = lanes;
    }

    /// <summary>Lists one level of the keys that the caller may read.</summary>
    /// <exception cref="EtcdException">NoLeader, a timeout or an authorization error.</exception>
    public async ValueTask<BrowseResponse> BrowseAsync(BrowseRequest request, CallContext call) =>
        await ReadAsync(request.Prefix, call, async keys =>
        {
            await _lanes.Medium.EnterAsync(call.Cancellation);
            return KeyBrowser.Browse(_machine.Store, keys, request);
        }).ConfigureAwait(false);

    /// <summary>Lists the retained versions of a key.</summary>
    /// <exception cref="EtcdException">EmptyKey, NoLeader, a timeout or an authorization error.</exception>
    public async ValueTask<KeyHistoryResponse> KeyHistoryAsync(KeyHistoryRequest request, CallContext call)
    {
        if (request.Key.IsEmpty)
            throw EtcdError.EmptyKey.ToException();
        await ConfirmAsync(call).ConfigureAwait(false);
        return await _guard.ReadAsync(new RangeRequest { Key = request.Key }, call, _machine, async (machine, _, _) =>
        {
            await _lanes.Medium.EnterAsync(call.Cancellation);
            return KeyBrowser.History(machine.Store, request);
        }).ConfigureAwait(false);
    }

    /// <summary>Adds up the keys that the caller may read.</summary>
    /// <exception cref="EtcdException">As <see cref="BrowseAsync"/>; RequestTooManyRequests, Stopped.</exception>
    public async ValueTask<UsageResponse> UsageAsync(UsageRequest request, CallContext call) =>
        await ReadAsync(request.Prefix, call, keys => QueueScanAsync(
            stop => UsageScan.Run(_machine.Store, keys, request, stop), call)).ConfigureAwait(false);

    /// <summary>Searches the names of the keys that the caller may read.</summary>
    /// <exception cref="EtcdException">As <see cref="UsageAsync"/>, or the text is too long.</exception>
    public async ValueTask<SearchResponse> SearchAsync(SearchRequest request, CallContext call)
    {
        if (request.Text.Length > KeySearch.TextBytesMax
            || request.EquivalentText.Length > KeySearch.EquivalentBytesMax)
        {
            string message = $"the search text is longer than {KeySearch.TextBytesMax} bytes";
            throw new EtcdError(Protocol.GrpcStatus.InvalidArgument, message).ToException();
        }
        return await ReadAsync(request.Prefix, call, keys => QueueScanAsync(
            stop => KeySearch.Run(_machine.Store, keys, request, stop), call)).ConfigureAwait(false);
    }

    /// <summary>Cancels all scans and waits for the running one, so that the storage can be closed.</summary>
    public void Dispose()
    {
        // The token source and the semaphore stay usable, because calls may still arrive. They own no handles.
        _closed.Cancel();
        if (_scanner.Wait(StopTimeoutMilliseconds, CancellationToken.None))
            _scanner.Release();
    }

    private async Task ConfirmAsync(CallContext call)
    {
        if (_core.State.Leader == 0)
            throw EtcdError.NoLeader.ToException();
        await _core.Reads.WaitAsync(call.Cancellation).ConfigureAwait(false);
        call.ReadConfirmed();
    }

    private async Task<T> ReadAsync<T>(ByteString prefix, CallContext call, Func<KeySelection, Task<T>> read)
        where T : class
    {
        await ConfirmAsync(call).ConfigureAwait(false);
        KeySelection? previous = null;
        T? response = null;
        return await _guard.ReadAsync(request: null, call, prefix.Memory, async (start, admission, _) =>
        {
            KeySelection keys = KeySelection.Of(start, admission.Auth, admission.Caller);
            // A change to the auth state repeats the read only if it affects the selected keys.
            if (response is null || previous is null || !keys.IsSameAs(previous))
                response = await read(keys).ConfigureAwait(false);
            previous = keys;
            return response;
        }).ConfigureAwait(false);
    }

    private async Task<T> QueueScanAsync<T>(Func<CancellationToken, T> scan, CallContext call)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(call.Cancellation, _closed.Token);
        CancellationToken cancellation = stop.Token;
        try
        {
            if (Interlocked.Increment(ref _scans) > ScansMax)
                throw EtcdError.TooManyRequests(Limit.UsageScans);
            await _scanner.WaitAsync(cancellation).ConfigureAwait(false);
            return await ScanAsync(scan, cancellation).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (_closed.IsCancellationRequested)
        {
            throw EtcdError.Stopped.ToException();
        }
        finally
        {
            Interlocked.Decrement(ref _scans);
        }
    }

    private async Task<T> ScanAsync<T>(Func<CancellationToken, T> scan, CancellationToken cancellation)
    {
        try
        {
            await _lanes.Scans.EnterAsync(cancellation);
            for (int attempt = 1; ; attempt++)
            {
                try
                {
                    return scan(cancellation);
                }
                catch (EtcdException) when (attempt < ScanAttemptsMax)
                {
                    // A snapshot replaced the store during the scan, so scan the new state.
                }
            }
        }
        finally
        {
            _scanner.Release();
        }
    }
}
