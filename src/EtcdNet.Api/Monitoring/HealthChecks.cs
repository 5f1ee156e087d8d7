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

        IQueryCollection query = QueryOf(context);
        var (healthy, report) = await RunAsync(query, parts[0], wanted, context.RequestAborted);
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
            HttpResponseWriter.Text(context, StatusCodes.Status200OK, query.ContainsKey("verbose") ? report + "ok\n" : "ok\n");
        }
        return true;
    }

    private string? FindCorruption()
    {
        if (probe.Alarms.Contains("CORRUPT")) return "alarm activated: CORRUPT";
        return probe.State.HasFlag(ServingState.Diverged) ? Divergence.Error.Message : null;
    }

    /// <summary>Runs the checks. The report is empty if all pass and the query does not ask for it.</summary>
    private async ValueTask<(bool Healthy, string Report)> RunAsync(
        IQueryCollection query, string type, Check[] wanted, CancellationToken aborted)
    {
        if (query["exclude"] is { Count: > 0 } names)
            wanted = Exclude(wanted, names.ToHashSet(StringComparer.Ordinal));
        var healthy = true;
        var errors = new string?[wanted.Length];
        for (int i = 0; i < wanted.Length; i++)
        {
            errors[i] = await wanted[i].Run(aborted);
            metrics.ObserveHealthCheck(type, wanted[i].Name, errors[i] is null);
            healthy &= errors[i] is null;
        }
        return (healthy, healthy && !query.ContainsKey("verbose") ? "" : string.Concat(wanted.Zip(errors,
            static (check, error) => error is null ? $"[+]{check.Name} ok\n" : $"[-]{check.Name} failed: {error}\n")));
    }

    private Check[] Exclude(Check[] wanted, HashSet<string?> excluded)
    {
        var unknown = excluded.Where(name => wanted.All(check => check.Name != name)).ToArray();
        if (unknown.Length > 0)
            exclusions.Admit(log)?.With(("exclude", unknown)).Warning("some health checks cannot be excluded");
        return [.. wanted.Where(check => !excluded.Contains(check.Name))];
    }

    /// <summary>Returns the query, without creating a parser for an empty one.</summary>
    internal static IQueryCollection QueryOf(HttpContext context) =>
        context.Request.QueryString.HasValue ? context.Request.Query : QueryCollection.Empty;

    /// <summary>Runs a read with a timeout. Returns its error message, or null on success. Never throws.</summary>
    internal static async ValueTask<string?> ReadErrorAsync(Func<CancellationToken, ValueTask> read, CancellationToken aborted)
    {
        using var limited = CancellationTokenSource.CreateLinkedTokenSource(aborted);
        try
        {
            // Most reads complete at once, and need no timer.
            ValueTask reading = read(limited.Token);
            if (!reading.IsCompleted) limited.CancelAfter(Timeout);
            await reading;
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
