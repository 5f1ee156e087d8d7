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
/// <param name="isWorking">Returns false while the member is stalled or impaired, or must not serve.</param>
/// <param name="log">The process log.</param>
public sealed class HealthService(bool stopsForDefragmentation, Func<bool> isWorking, ILogger log)
{
    private readonly ILogger _log = log.ForContext<HealthService>();
    private readonly Lock _gate = new();
    private int _defragmentations;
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
        ServingStatus? told = null;
        while (true)
        {
            (ServingStatus status, Task changed) = Now();
            if (status != told)
                await responses.WriteAsync(new HealthCheckResponse { Status = status }, call.Cancellation)
                    .ConfigureAwait(false);
            told = status;
            await changed.WaitAsync(call.Cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Reports that a defragmentation has started. Always call <see cref="DefragmentationEnds"/> afterwards.
    /// </summary>
    internal void DefragmentationBegins() => Change(1);

    /// <summary>Reports that a defragmentation has finished or failed.</summary>
    internal void DefragmentationEnds() => Change(-1);

    /// <summary>Notifies the streams that <c>isWorking</c> may have changed.</summary>
    internal void Refresh()
    {
        TaskCompletionSource before;
        lock (_gate)
            (before, _changed) = (_changed, New());
        before.SetResult();
    }

    private bool IsServing => _defragmentations == 0 && isWorking();

    private static TaskCompletionSource New() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    private (ServingStatus Status, Task Changed) Now()
    {
        lock (_gate)
            return (IsServing ? ServingStatus.Serving : ServingStatus.NotServing, _changed.Task);
    }

    private void Change(int by)
    {
        if (!stopsForDefragmentation)
            return;
        bool serves;
        TaskCompletionSource before;
        lock (_gate)
        {
            bool served = IsServing;
            _defragmentations += by;
            serves = IsServing;
            if (serves == served)
                return;
            before = _changed;
            _changed = New();
        }
        before.SetResult();
        _log.ForContext("service", "").ForContext("status", serves ? "SERVING" : "NOT_SERVING")
            .ForContext("reason", serves ? "" : "defrag is active")
            .Write(serves ? LogEventLevel.Information : LogEventLevel.Warning, "grpc service status changed");
    }
}
