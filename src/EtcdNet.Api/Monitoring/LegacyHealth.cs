using EtcdNet.Api.Http;
using EtcdNet.Configuration;
using EtcdNet.Core.Logging;
using EtcdNet.Core.Metrics;
using EtcdNet.Core.Serving;
using Microsoft.AspNetCore.Http;
using Serilog;

namespace EtcdNet.Api.Monitoring;

/// <summary>Serves <c>/health</c>, which checks the alarms and divergence, then the leader, then a read.</summary>
internal sealed class LegacyHealth(IHealthProbe probe, ServerMetrics metrics, ILogger log)
{
    private readonly ILogger log = log.ForContext<LegacyHealth>();
    private readonly LogThrottle failures = new(TimeProvider.System);

    public async ValueTask HandleAsync(HttpContext context)
    {
        if (!HttpResponseWriter.AllowGet(context)) return;
        var reason = await ReasonAsync(context);
        if (reason.Length == 0)
        {
            metrics.Health.HealthSuccess.Inc();
            HttpResponseWriter.Plain(context, StatusCodes.Status200OK, """{"health":"true","reason":""}""");
            return;
        }
        metrics.Health.HealthFailures.Inc();
        failures.Admit(log, reason)?.With(("reason", reason)).Warning("serving /health false");
        HttpResponseWriter.Text(context, StatusCodes.Status503ServiceUnavailable, $$"""{"health":"false","reason":{{JsonText.Quote(reason)}}}""" + "\n");
    }

    /// <summary>Returns why the member is unhealthy, or an empty string if it is healthy.</summary>
    private async ValueTask<string> ReasonAsync(HttpContext context)
    {
        var query = HealthChecks.QueryOf(context);
        var serializable = query["serializable"] == "true";
        var alarm = probe.Alarms is { Count: > 0 } alarms
            ? alarms.Except(query["exclude"]).Max(StringComparer.Ordinal)
            : null;
        if (alarm is not null) return $"ALARM {alarm}";
        ServingState state = probe.State;
        if (MemberServing.DataError(state) is { } invalid) return invalid.Message;
        if (!serializable && state.HasFlag(ServingState.Leaderless)) return "RAFT NO LEADER";
        var error = await HealthChecks.ReadErrorAsync(
            serializable ? probe.ReadSerializableAsync : probe.ReadLinearizableAsync, context.RequestAborted);
        return error is null ? "" : $"RANGE ERROR:{error}";
    }
}
