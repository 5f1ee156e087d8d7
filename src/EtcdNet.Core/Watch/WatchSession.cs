using EtcdNet.Core.Auth;
using EtcdNet.Core.Calls;
using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Watch;

/// <summary>
/// Serves one Watch call: passes its requests to the hub while a <see cref="WatchSessionWriter"/> writes the responses.
/// The two run independently, except that reading pauses while thousands of control responses are queued.
/// </summary>
internal sealed class WatchSession(
    WatchHub hub, IHeaderSource headers, IWatchGuard? guard, TimeProvider time, CallContext context)
    : IWatchList, IDisposable
{
    /// <summary>The watch ID of a response that does not belong to a watcher.</summary>
    private const long NoWatcher = -1;

    // A client that does not read must not delay the end of its stream, or a shutdown, for long.
    private static readonly TimeSpan s_finalProgressLimit = TimeSpan.FromMilliseconds(500);

    // A lock or election call counts its watchers in advance, so that a shortage cannot cost it its position.
    private readonly WatchStream _stream = hub.OpenStream(
        new StreamMemory(context.Memory.Account, countsSessions: context is not InnerCall),
        (id, revision, refusal) => new WatchResponse
        {
            Header = headers.Header(revision), WatchId = id, Canceled = true, CancelReason = ReasonOf(refusal),
        });
    private readonly Lock _timerGate = new();
    private ITimer? _progressTimer;
    private Func<HubWatcher, long, WatchResponse>? _created;

    /// <summary>
    /// Runs until it is cancelled, which is not an error, or until reading or writing fails. A half-close by the client
    /// does not end the session.
    /// </summary>
    public async Task RunAsync(
        IRequestStream<WatchRequest> requests, WatchResponseWriter output, CancellationTokenSource ended,
        CancellationToken diverged)
    {
        using CancellationTokenRegistration wake = ended.Token.Register(_stream.Wake);
        var writer = new WatchSessionWriter(hub, _stream, headers, output);
        Task writing = EndWhenFailed(writer.RunAsync(ended.Token), ended);
        Task reading = EndWhenFailed(ReadAsync(requests, ended.Token), ended);
        Task first = await Task.WhenAny(writing, reading);
        // Wait for both tasks: events continue after a half-close.
        await Task.WhenAll(writing, reading).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (context is not InnerCall && !context.IsAborted && !diverged.IsCancellationRequested)
        {
            // This fails if the stream is broken or has an unfinished message. The stream ends in any case.
            using var limit = new CancellationTokenSource(s_finalProgressLimit, time);
            await writer.WriteFinalProgressAsync(limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        // Report the first failure. A task that was only cancelled has not failed.
        Task reason = first.IsFaulted ? first : first == writing ? reading : writing;
        if (reason.IsFaulted)
            await reason;
    }

    /// <inheritdoc/>
    public int List(ICollection<WatchedRange> ranges, int countMax, int keyBytesMax) =>
        hub.ListWatches(_stream, ranges, countMax, keyBytesMax);

    /// <inheritdoc/>
    public void Dispose()
    {
        lock (_timerGate)
        {
            _progressTimer?.Dispose();
            _progressTimer = null;
        }
        hub.Close(_stream);
    }

    private static async Task EndWhenFailed(Task task, CancellationTokenSource ended)
    {
        try
        {
            await task;
        }
        catch
        {
            await ended.CancelAsync();
            throw;
        }
    }

    private async Task ReadAsync(IRequestStream<WatchRequest> requests, CancellationToken cancellation)
    {
        while (await requests.ReadAsync(cancellation) is { } request)
        {
            await _stream.WaitForSpaceAsync(cancellation);
            switch (request.RequestUnionCase)
            {
                case WatchRequest.RequestUnionOneofCase.CreateRequest:
                    await CreateAsync(request.CreateRequest, cancellation);
                    break;
                case WatchRequest.RequestUnionOneofCase.CancelRequest:
                    Cancel(request.CancelRequest.WatchId);
                    break;
                case WatchRequest.RequestUnionOneofCase.ProgressRequest:
                    // A progress request has no error response, so one that exceeds a limit is only delayed.
                    if (context.Budget is { } budget && budget.TryAdmit(0) is not null)
                        await budget.PaceRejectionAsync(0, timeLeft: null);
                    hub.Progress(_stream, Progress);
                    break;
                case WatchRequest.RequestUnionOneofCase.None:
                    break; // as in etcd, an empty request gets no response
            }
        }
    }

    private async ValueTask CreateAsync(WatchCreateRequest request, CancellationToken cancellation)
    {
        WatcherParameters wanted = Read(request);
        string? refusal = context.Budget is { } budget
            ? await TryCreateWithinAsync(budget, wanted, request.CalculateSize(), cancellation)
            : await TryCreateAsync(wanted);
        if (refusal is not null)
        {
            WatchResponse answer = NewResponse(NoWatcher, hub.CurrentRevision);
            answer.Created = true;
            answer.Canceled = true;
            answer.CancelReason = refusal;
            _stream.Enqueue(answer);
        }
        else if (wanted.ProgressNotify)
        {
            StartProgressTimer();
        }
    }

    /// <summary>Like <see cref="TryCreateAsync"/>, and counts the watcher until the hub retires it.</summary>
    private async ValueTask<string?> TryCreateWithinAsync(
        IClientBudget budget, WatcherParameters wanted, int size, CancellationToken cancellation)
    {
        if (await budget.AdmitWatchAsync(size, cancellation) is { } exceeded)
        {
            await budget.PaceRejectionAsync(size, timeLeft: null);
            return $"rpc error: code = {exceeded.Code} desc = {exceeded.Message}";
        }
        _stream.Budget = budget;
        bool isCreated = false;
        try
        {
            string? refusal = await TryCreateAsync(wanted);
            isCreated = refusal is null;
            return refusal;
        }
        finally
        {
            if (!isCreated)
                budget.RemoveWatch();
        }
    }

    /// <summary>
    /// Creates a watcher and returns null. If the request is rejected, returns the cancel_reason for the response
    /// instead. The request is validated in the same order as in etcd.
    /// </summary>
    private async ValueTask<string?> TryCreateAsync(WatcherParameters wanted)
    {
        if (wanted.StartRevision < 0)
            return EtcdError.Compacted.Message;
        try
        {
            AuthorizationResult? admission = guard is null ? null : await guard.AdmitAsync(context, wanted.Range);
            return wanted.Range.IsEmpty ? "mvcc: watcher range is empty" : hub.Create(_stream, wanted, _created ??= Created, admission);
        }
        catch (EtcdException refused) when (refused.Code != Protocol.GrpcStatus.Unavailable)
        {
            return ReasonOf(refused);
        }
        // Ending the stream lets its client try again, but would also end the watchers that it has.
        catch (MemoryBudgetException) when (hub.HasWatchers(_stream))
        {
            return $"rpc error: code = {Protocol.GrpcStatus.ResourceExhausted} desc = {MemoryBudgetException.Text}";
        }
    }

    /// <summary>Formats a cancel reason as Go prints a gRPC status error.</summary>
    private static string ReasonOf(EtcdException refused)
    {
        if (refused.Message != EtcdError.InvalidAuthToken.Message && refused.Message != EtcdError.AuthOldRevision.Message && refused.Message != EtcdError.UserEmpty.Message)
            refused = EtcdError.PermissionDenied.ToException();
        return $"rpc error: code = {refused.Code} desc = {refused.Message}";
    }

    private static WatcherParameters Read(WatchCreateRequest request)
    {
        var filters = WatchFilters.None;
        foreach (WatchCreateRequest.Types.FilterType filter in request.Filters)
        {
            filters |= filter switch
            {
                WatchCreateRequest.Types.FilterType.Noput => WatchFilters.NoPut,
                WatchCreateRequest.Types.FilterType.Nodelete => WatchFilters.NoDelete,
                _ => WatchFilters.None,
            };
        }
        return new WatcherParameters(new WatchRange(request.Key.Memory, request.RangeEnd.Memory))
        {
            Filters = filters,
            Id = request.WatchId,
            StartRevision = request.StartRevision,
            PreviousPair = request.PrevKv,
            Fragment = request.Fragment,
            ProgressNotify = request.ProgressNotify,
        };
    }

    private void Cancel(long id)
    {
        hub.Cancel(_stream, id, revision =>
        {
            WatchResponse answer = NewResponse(id, revision);
            answer.Canceled = true;
            return answer;
        });
    }

    private void StartProgressTimer()
    {
        lock (_timerGate)
        {
            if (_progressTimer is not null)
                return;
            // Jitter keeps streams that were opened together from being notified together.
            TimeSpan period = hub.Options.ProgressInterval * (1 + 0.1 * Random.Shared.NextDouble());
            _progressTimer = time.CreateTimer(_ => hub.IdleProgress(_stream, IdleProgress), null, period, period);
        }
    }

    private WatchResponse Created(HubWatcher watcher, long revision)
    {
        WatchResponse answer = NewResponse(watcher.Id, revision);
        answer.Created = true;
        return answer;
    }

    private WatchResponse IdleProgress(HubWatcher watcher, long revision) => NewResponse(watcher.Id, revision);

    private WatchResponse Progress(long revision) => NewResponse(NoWatcher, revision);

    private WatchResponse NewResponse(long id, long revision) =>
        new() { Header = headers.Header(revision), WatchId = id };
}
