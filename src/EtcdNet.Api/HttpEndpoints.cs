using EtcdNet.Api.Gateway;
using EtcdNet.Api.Http;
using EtcdNet.Api.Monitoring;
using EtcdNet.Api.V2;
using EtcdNet.Api.WebConsole;
using EtcdNet.Configuration;
using EtcdNet.Core.Consensus.Peers;
using EtcdNet.Core.Metrics;
using EtcdNet.Tls;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Prometheus;
using Serilog;

namespace EtcdNet.Api;

/// <summary>
/// Routes the HTTP requests that are not gRPC: the JSON gateway, version, health and metrics. There is one
/// <see cref="RequestDelegate"/> for each kind of listener.
/// </summary>
public sealed class HttpEndpoints
{
    private readonly AccessControl access;
    private readonly MetricsEndpoint metricsEndpoint;
    private readonly LegacyHealth health;
    private readonly HealthChecks checks;
    private readonly Func<ClusterVersions> versions;
    private readonly ILogger log;
    private JsonGateway? gateway;
    private ConsoleEndpoint? console;
    private V2Endpoints? v2;
    private bool hasLoggedV2Hint;
    private DebugVars? vars;
    private LogLevelEndpoint? logLevel;

    /// <summary>
    /// Registers the promhttp_* metrics, so create only one instance per <paramref name="registry"/>.
    /// </summary>
    public HttpEndpoints(
        AccessControl access, CollectorRegistry registry, ServerMetrics metrics, IHealthProbe probe,
        Func<ClusterVersions> versions, ILogger log)
    {
        this.access = access;
        this.versions = versions;
        this.log = log;
        metricsEndpoint = new MetricsEndpoint(registry, TimeProvider.System);
        health = new LegacyHealth(probe, metrics, log);
        checks = new HealthChecks(probe, metrics, log);
    }

    /// <summary>Enables the JSON gateway.</summary>
    internal void Add(JsonGateway jsonGateway) => gateway = jsonGateway;

    /// <summary>Enables the web console.</summary>
    internal void Add(ConsoleEndpoint endpoint) => console = endpoint;

    /// <summary>Enables the v2 API.</summary>
    internal void Add(V2Endpoints endpoints) => v2 = endpoints;

    /// <summary>Enables /debug/vars.</summary>
    internal void Add(DebugVars debugVars) => vars = debugVars;

    /// <summary>Enables /config/local/log.</summary>
    internal void Add(LogLevelEndpoint endpoint) => logLevel = endpoint;

    /// <summary>Handles a request on the client port, applying access control first.</summary>
    public async Task HandleClientAsync(HttpContext context)
    {
        // The console is for its own origin only, so --cors does not apply to it.
        bool isConsole = console is not null && ConsoleEndpoint.Owns(context.Request.Path);
        if (isConsole ? access.TryRejectForConsole(context) : access.TryRespond(context)) return;
        if (PathCleaner.Of(context.RawTarget()) is { } place)
        {
            HttpResponseWriter.MovedTo(context, place);
            return;
        }
        if (context.Features[typeof(ITlsConnectionFeature)] is ITlsConnectionFeature tls
            && MonitoringCertificate.Is(tls.ClientCertificate))
        {
            if (!await TryHandleAsync(context))
                HttpResponseWriter.Text(context, StatusCodes.Status403Forbidden, MonitoringCertificate.Denial + "\n");
            return;
        }
        if (isConsole)
        {
            await console!.HandleAsync(context);
            return;
        }
        if (gateway is not null && await gateway.TryHandleAsync(context)) return;
        if (context.Request.Path.Value?.StartsWith("/v2/", StringComparison.Ordinal) == true)
        {
            await (v2?.HandleAsync(context) ?? RejectV2Async(context));
            return;
        }
        if (vars is not null && context.Request.Path.Value == "/debug/vars")
        {
            vars.Handle(context);
            return;
        }
        if (logLevel is not null && context.Request.Path.Value == LogLevelEndpoint.Path)
        {
            await logLevel.HandleAsync(context);
            return;
        }
        if (await TryHandleAsync(context)) return;
        if (console is not null && ConsoleEndpoint.TryRedirectBrowser(context)) return;
        HttpResponseWriter.NotFound(context);
    }

    /// <summary>
    /// Handles a request on <c>--listen-metrics-urls</c>. As in etcd, it serves only metrics and health.
    /// </summary>
    public async Task HandleMetricsAsync(HttpContext context)
    {
        if (context.Request.Path.Value == "/version" || !await TryHandleAsync(context)) HttpResponseWriter.NotFound(
            context);
    }

    /// <summary>Handles the metrics, health and version endpoints. Returns false for other paths.</summary>
    public async ValueTask<bool> TryHandleAsync(HttpContext context)
    {
        var path = context.Request.Path.Value ?? "";
        switch (path)
        {
            case "/metrics":
                await metricsEndpoint.HandleAsync(context);
                return true;
            case "/health":
                await health.HandleAsync(context);
                return true;
            case "/version":
                if (HttpResponseWriter.AllowGet(context)) WriteVersion(context);
                return true;
            default:
                return await checks.TryHandleAsync(context, path);
        }
    }

    /// <summary>Returns the body of /version for the peer port, which also reports the state of the v2 store.</summary>
    public string PeerVersionJson(V2Support support) =>
        JsonObject([.. VersionFields(), $"\"etcdnetV2\":{(int)support}"]);

    private static string JsonObject(string[] fields) => "{" + string.Join(',', fields) + "}";

    private string[] VersionFields()
    {
        var known = versions();
        return
        [
            $"\"etcdserver\":{JsonText.Quote(known.Server)}",
            $"\"etcdcluster\":{JsonText.Quote(known.Cluster ?? "not_decided")}",
            $"\"storage\":{JsonText.Quote(known.Storage ?? "")}",
            $"\"etcdnet\":{JsonText.Quote(Versions.EtcdNet)}",
        ];
    }

    private Task RejectV2Async(HttpContext context)
    {
        // Doctor reads this key to learn whether the v2 API is open.
        if (context.Request.Path != "/v2/keys/health" && !Interlocked.Exchange(ref hasLoggedV2Hint, true))
            log.Warning("a client requested the v2 API, which is disabled; to serve it, set --enable-v2");
        HttpResponseWriter.NotFound(context);
        return Task.CompletedTask;
    }

    private void WriteVersion(HttpContext context) =>
        HttpResponseWriter.Write(context, StatusCodes.Status200OK, "application/json", JsonObject(VersionFields()));
}
