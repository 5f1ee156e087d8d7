using System.Diagnostics;
using EtcdNet.Api.V2.Auth;
using EtcdNet.Core.Metrics;
using EtcdNet.Core.V2;
using EtcdNet.Memory;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Errors;
using Microsoft.AspNetCore.Http;
using Prometheus;

namespace EtcdNet.Api.V2;

/// <summary>etcd's metrics of /v2/keys. They cover valid, authorized requests other than watches.</summary>
internal sealed class V2HttpMetrics(IMetricFactory factory)
{
    private static readonly string[] s_methods = ["GET", "PUT", "QGET", "POST", "DELETE", "HEAD"];

    private readonly Counter _received = factory.CreateCounter("etcd_http_received_total",
        "Counter of requests received into the system (successfully parsed and authd).", ["method"]);

    private readonly Counter _failed = factory.CreateCounter("etcd_http_failed_total",
        "Counter of handle failures of requests (non-watches), by method (GET/PUT etc.) and code (400, 500 etc.).",
        ["code", "method"]);

    private readonly Histogram _duration = factory.CreateHistogram("etcd_http_successful_duration_seconds",
        "Bucketed histogram of processing time (s) of successfully handled requests (non-watches), "
        + "by method (GET/PUT etc.).", ["method"], Buckets.Exponential(0.0005, 2, 13));

    // The series of each method in s_methods, cached to avoid a label lookup per request. A race is harmless, because
    // WithLabels returns the same series to every caller.
    private readonly Counter.Child?[] _receivedByMethod = new Counter.Child?[s_methods.Length];
    private readonly Histogram.Child?[] _durationByMethod = new Histogram.Child?[s_methods.Length];

    /// <summary>Counts a request, waits until it has been handled, and records the outcome.</summary>
    /// <param name="context">The context whose response receives the status.</param>
    /// <param name="request">The parsed request.</param>
    /// <param name="started">The <see cref="Stopwatch"/> timestamp from before the handler was called.</param>
    /// <param name="handling">The handler's task. Its exceptions propagate.</param>
    public async Task MeasureAsync(HttpContext context, Request request, long started, Task handling)
    {
        string method = request is { Method: "GET", Quorum: true } ? "QGET" : request.Method;
        int index = Array.IndexOf(s_methods, method);
        (_receivedByMethod[index] ??= _received.WithLabels(method)).Inc();
        try
        {
            await handling.ConfigureAwait(false);
        }
        catch (Exception error) when (error is V2RejectedException or EtcdException or MemoryBudgetException)
        {
            CountFailure(method, StatusOf(error));
            throw;
        }
        if (context.Response.StatusCode >= StatusCodes.Status400BadRequest)
        {
            CountFailure(method, context.Response.StatusCode);
            return;
        }
        double seconds = Stopwatch.GetElapsedTime(started).TotalSeconds;
        (_durationByMethod[index] ??= _duration.WithLabels(method)).Observe(seconds);
    }

    private static int StatusOf(Exception error) => error switch
    {
        V2RejectedException rejected => rejected.HttpStatus,
        MemoryBudgetException => StatusCodes.Status503ServiceUnavailable,
        EtcdException failure when V2Rejections.IsTooLarge(failure) => StatusCodes.Status413PayloadTooLarge,
        _ => StatusCodes.Status500InternalServerError,
    };

    private void CountFailure(string method, int status) => _failed.WithLabels(status.ToString(), method).Inc();
}
