using EtcdNet.Core.Calls;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Health;
using EtcdNet.StateMachine.Errors;
using Serilog;
using Serilog.Events;
using ServingStatus = EtcdNet.Protocol.Health.HealthCheckResponse.Types.ServingStatus;

namespace EtcdNet.Core.Services;

/// <summary>
/// Implements grpc.health.v1.Health for the empty service name, which stands for the entire server. The status is
/// SERVING from startup to shutdown, except during defragmentation with the feature gate StopGRPCServiceOnDefrag and
/// while the member is not working. Thread-safe.
/// </summary>
/// <param name="stopsForDefragmentation">Whether to report NOT_SERVING during defragmentation.</param>
/// <param name="isWorking">Returns false while the member rejects or delays ordinary calls.</param>
/// <param name="time">The clock.</param>
/// <param name="log">The process log.</param>
public sealed class HealthService(bool stopsForDefragmentation, Func<bool> isWorking, TimeProvider time, ILogger log)
{
    // Not every change is announced, and a stuck Raft loop cannot announce itself. All streams share one timer.
    private static readonly TimeSpan s_pollInterval = TimeSpan.FromMilliseconds(100);

    private readonly ILogger _log = log.ForContext<HealthService>();
    private readonly Lock _gate = new();
    private int _defragmentations;
    private int _streams;
    private ITimer? _poll;
    private ServingStatus _status;
    private TaskCompletionSource _changed = New();

    /// <summary>Returns the server's status.</summary>
    /// <exception cref="EtcdException">NotFound for any other service name.</exception>
    public ValueTask<HealthCheckResponse> CheckAsync(HealthCheckRequest request, CallContext call)
    {
        if (request.Service.Length != 0)
            throw new EtcdException(GrpcStatus.NotFound, "unknown service");
        return new(new HealthCheckResponse { Status = Now().Status });
    }

    /// <summary>Lists the status of every service name.</summary>
    public ValueTask<HealthListResponse> ListAsync(HealthListRequest request, CallContext call)
    {
        var response = new HealthListResponse();
        response.Statuses.Add("", new HealthCheckResponse { Status = Now().Status });
        return new(response);
    }

    /// <summary>Streams the current status and every change.</summary>
    public async Task WatchAsync(
        HealthCheckRequest request, IResponseStream<HealthCheckResponse> responses, CallContext call)
    {
        if (request.Service.Length != 0)
        {
            await responses.WriteAsync(new HealthCheckResponse { Status = ServingStatus.ServiceUnknown },
                call.Cancellation).ConfigureAwait(false);
            await Task.Delay(Timeout.Infinite, call.Cancellation).ConfigureAwait(false);
        }
        CountStreams(1);
        try
        {
            for (ServingStatus? told = null; ;)
            {
                (ServingStatus status, Task changed) = Now();
                if (status != told)
                    await responses.WriteAsync(new HealthCheckResponse { Status = status }, call.Cancellation)
                        .ConfigureAwait(false);
                told = status;
                await changed.WaitAsync(call.Cancellation).ConfigureAwait(false);
            }
        }
        finally
        {
            CountStreams(-1);
        }
    }

    /// <summary>
    /// Reports that a defragmentation has started. Always call <see cref="DefragmentationEnds"/> afterwards.
    /// </summary>
    internal void DefragmentationBegins() => Change(1);

    /// <summary>Reports that a defragmentation has finished or failed.</summary>
    internal void DefragmentationEnds() => Change(-1);

    /// <summary>Notifies the streams if the status has changed.</summary>
    internal void Refresh() => Now();

    private bool IsServing => _defragmentations == 0 && isWorking();

    private static TaskCompletionSource New() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    private (ServingStatus Status, Task Changed) Now()
    {
        lock (_gate)
        {
            ServingStatus status = IsServing ? ServingStatus.Serving : ServingStatus.NotServing;
            if (status != _status)
            {
                _changed.SetResult();
                (_status, _changed) = (status, New());
            }
            return (status, _changed.Task);
        }
    }

    private void CountStreams(int by)
    {
        lock (_gate)
        {
            _streams += by;
            if (_streams > 0)
            {
                _poll ??= time.CreateTimer(_ => Refresh(), null, s_pollInterval, s_pollInterval);
                return;
            }
            _poll?.Dispose();
            _poll = null;
        }
    }

    private void Change(int by)
    {
        if (!stopsForDefragmentation)
            return;
        bool serves;
        lock (_gate)
        {
            bool served = IsServing;
            _defragmentations += by;
            serves = IsServing;
            if (serves == served)
                return;
        }
        Refresh();
        _log.ForContext("service", "").ForContext("status", serves ? "SERVING" : "NOT_SERVING")
            .ForContext("reason", serves ? "" : "defrag is active")
            .Write(serves ? LogEventLevel.Information : LogEventLevel.Warning, "grpc service status changed");
    }
}
