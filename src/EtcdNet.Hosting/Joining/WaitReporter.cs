using EtcdNet.Api.Http;
using EtcdNet.Api.Monitoring;
using EtcdNet.Configuration;
using EtcdNet.Core.Logging;
using EtcdNet.Core.Metrics;
using EtcdNet.Observability;
using EtcdNet.Operations.Joining;
using Microsoft.AspNetCore.Http;
using Prometheus;
using Serilog;
using Serilog.Events;

namespace EtcdNet.Hosting.Joining;

/// <summary>Tells the log, the health endpoints and the metrics what an empty member waits for.</summary>
internal sealed class WaitReporter
{
    // Shorter waits are normal.
    private static readonly TimeSpan s_warningInterval = TimeSpan.FromSeconds(30);

    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly MetricsEndpoint _metrics;
    private readonly Gauge _waiting;
    private readonly HashSet<string> _logged = [];
    private volatile string _reason = "asking the other members";
    private long _warnedAt;

    public WaitReporter(TimeProvider time, ILogger log)
    {
        (_time, _log, _warnedAt) = (time, log, time.GetTimestamp());
        var registry = new CollectorRegistry();
        ProcessMetrics.Define(registry);
        _waiting = registry.Factory().CreateGauge(
            "etcdnet_join_waiting", "1 while the member waits to bootstrap or join a cluster.", ["reason"]);
        _waiting.Tell("peers");
        _metrics = new MetricsEndpoint(registry, time);
    }

    /// <summary>Receives each reason that is logged.</summary>
    public Action<string>? Logged { get; init; }

    /// <summary>Sets the reason. Calls must not overlap.</summary>
    public void Report(JoinStep.Wait wait)
    {
        _reason = wait.Text.ReplaceLineEndings(" ");
        _waiting.Tell(wait.Kind);
        bool isOverdue = _time.GetElapsedTime(_warnedAt) >= s_warningInterval;
        if (isOverdue)
        {
            _logged.Clear();
            _warnedAt = _time.GetTimestamp();
        }
        if (!_logged.Add(_reason))
            return;
        _log.With(("reason", _reason))
            .Write(isOverdue ? LogEventLevel.Warning : LogEventLevel.Information, "waiting to join a cluster");
        Logged?.Invoke(_reason);
    }

    /// <summary>Handles a request on a client or metrics URL.</summary>
    public Task HandleAsync(HttpContext context) => context.Request.Path.Value switch
    {
        "/metrics" => _metrics.HandleAsync(context).AsTask(),
        "/livez" => RespondAsync(context, "ok\n", StatusCodes.Status200OK),
        "/readyz" => RespondAsync(context, $"[-]join failed: {_reason}\n\n"),
        "/health" => RespondAsync(context, $$"""{"health":"false","reason":{{JsonText.Quote(_reason)}}}""" + "\n"),
        _ => RejectAsync(context),
    };

    /// <summary>Responds to a request that only a running member can handle.</summary>
    public static Task RejectAsync(HttpContext context) =>
        RespondAsync(context, "this member is waiting to join a cluster\n");

    private static Task RespondAsync(
        HttpContext context, string text, int status = StatusCodes.Status503ServiceUnavailable)
    {
        HttpResponseWriter.Text(context, status, text);
        return Task.CompletedTask;
    }
}
