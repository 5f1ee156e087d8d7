using System.Text;
using EtcdNet.Api.Http;
using EtcdNet.Core.Consensus;
using EtcdNet.Core.Logging;
using EtcdNet.Core.Metrics;
using EtcdNet.Core.Serving;
using Microsoft.AspNetCore.Http;
using Serilog;

namespace EtcdNet.Api.Monitoring;

/// <summary>Serves <c>/livez</c>, <c>/readyz</c> and their individual checks, as in etcd 3.5.11 and 3.6.</summary>
/// <remarks>NOSPACE does not make a member unready, because it still serves reads and deletes.</remarks>
internal sealed class HealthChecks
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);
    private readonly IHealthProbe probe;
    private readonly ServerMetrics metrics;
    private readonly ILogger log;
    private readonly LogThrottle failures = new(TimeProvider.System);
    private readonly LogThrottle exclusions = new(TimeProvider.System);
    private readonly Dictionary<string, Check[]> checks;

    public HealthChecks(IHealthProbe probe, ServerMetrics metrics, ILogger log)
    {
        this.probe = probe;
        this.metrics = metrics;
        this.log = log.ForContext<HealthChecks>();
        var serializable = new Check("serializable_read", token => ReadErrorAsync(probe.ReadSerializableAsync, token));
        checks = new(StringComparer.Ordinal)
        {
            ["livez"] = [serializable],
            ["readyz"] =
            [
                new Check("data_corruption", _ => ValueTask.FromResult(FindCorruption())),
                serializable,
                new Check("linearizable_read", token => ReadErrorAsync(probe.ReadLinearizableAsync, token)),
                new Check("non_learner", _ => ValueTask.FromResult(
                    this.probe.State.HasFlag(ServingState.Learner) ? "not supported for learner" : null)),
            ],
        };
    }

    /// <summary>
    /// Handles <c>/livez</c>, <c>/readyz</c> or one of their checks. Returns false for any other
    /// <paramref name="path"/>.
    /// </summary>
    public async ValueTask<bool> TryHandleAsync(HttpContext context, string path)
    {
        var parts = path.TrimStart('/').Split('/');
        if (parts.Length > 2 || !checks.TryGetValue(parts[0], out var wanted)) return false;
        if (parts.Length == 2)
        {
            wanted = wanted.Where(check => check.Name == parts[1]).ToArray();
            if (wanted.Length == 0) return false;
        }
        if (!HttpResponseWriter.AllowGet(context)) return true;

        var (healthy, report) = await RunAsync(context, parts[0], wanted);
        if (!healthy)
        {
            string reason = report.TrimEnd('\n').Replace("\n", "; ", StringComparison.Ordinal);
            failures.Admit(log, reason)
                ?.With(("path", path), ("reason", reason), ("status-code", StatusCodes.Status503ServiceUnavailable))
                .Error("Health check error");
            HttpResponseWriter.Text(context, StatusCodes.Status503ServiceUnavailable, report + "\n");
        }
        else
        {
            HttpResponseWriter.Text(context, StatusCodes.Status200OK, context.Request.Query.ContainsKey("verbose") ? report + "ok\n" : "ok\n");
        }
        return true;
    }

    private string? FindCorruption()
    {
        if (probe.Alarms.Contains("CORRUPT")) return "alarm activated: CORRUPT";
        return probe.State.HasFlag(ServingState.Diverged) ? Divergence.Error.Message : null;
    }

    private async Task<(bool Healthy, string Report)> RunAsync(HttpContext context, string type, Check[] wanted)
    {
        var excluded = context.Request.Query["exclude"].ToHashSet(StringComparer.Ordinal);
        var unknown = excluded.Where(name => wanted.All(check => check.Name != name)).ToArray();
        if (unknown.Length > 0)
            exclusions.Admit(log)?.With(("exclude", unknown)).Warning("some health checks cannot be excluded");
        var healthy = true;
        var report = new StringBuilder();
        foreach (var check in wanted)
        {
            if (excluded.Contains(check.Name)) continue;
            var error = await check.Run(context.RequestAborted);
            metrics.ObserveHealthCheck(type, check.Name, error is null);
            report.Append(error is null ? $"[+]{check.Name} ok\n" : $"[-]{check.Name} failed: {error}\n");
            healthy &= error is null;
        }
        return (healthy, report.ToString());
    }

    /// <summary>Runs a read with a timeout. Returns its error message, or null on success. Never throws.</summary>
    internal static async ValueTask<string?> ReadErrorAsync(Func<CancellationToken, ValueTask> read, CancellationToken aborted)
    {
        using var limited = CancellationTokenSource.CreateLinkedTokenSource(aborted);
        limited.CancelAfter(Timeout);
        try
        {
            await read(limited.Token);
            return null;
        }
        catch (OperationCanceledException)
        {
            return "etcdserver: request timed out";
        }
#pragma warning disable CA1031 // Any exception is the result of the check.
        catch (Exception error)
#pragma warning restore CA1031
        {
            return error.Message;
        }
    }

    private sealed record Check(string Name, Func<CancellationToken, ValueTask<string?>> Run);
}
