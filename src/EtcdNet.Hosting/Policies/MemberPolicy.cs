using EtcdNet.Configuration;
using EtcdNet.Configuration.Options;
using EtcdNet.Core;
using EtcdNet.Core.Metrics;
using EtcdNet.Core.Policies;
using EtcdNet.Runtime;
using EtcdNet.StateMachine.Errors;
using Prometheus;
using Serilog;

namespace EtcdNet.Hosting.Policies;

/// <summary>Connects the policy file (<c>--etcdnet-policy-file</c>) to a member.</summary>
internal sealed class MemberPolicy : IDisposable
{
    private readonly PolicyReloader _reloader;

    private MemberPolicy(
        string path, RunningMember member, CollectorRegistry registry, LimitReporter limits, ILogger log)
    {
        var metrics = new PolicyMetrics(registry, TimeProvider.System);
        Action<string, string> report = (limit, entry) => limits.Report(Limit.OfPolicy(limit, entry));
        PolicyEnforcer enforcer = member.EnablePolicy(report + metrics.Rejected);
        Clients = enforcer.Clients;
        Clients.Delayed = report;
        registry.AddBeforeCollectCallback(() => metrics.CollectQuotas(enforcer));
        _reloader = new PolicyReloader(
            path, policy => _ = enforcer.ApplyAsync(policy), metrics, FailureScope.Clock, log);
    }

    public ClientLimiter Clients { get; }

    /// <summary>Checks the policy file, if one is configured.</summary>
    /// <exception cref="ConfigurationException">The file is unreadable or invalid.</exception>
    public static void Validate(EtcdOptions options)
    {
        if (options.PolicyFile.Length > 0)
            _ = PolicyParser.Read(options.PolicyFile);
    }

    /// <summary>Starts enforcing the policy file. Returns null if none is configured.</summary>
    /// <exception cref="ConfigurationException">The file is unreadable or invalid.</exception>
    public static MemberPolicy? Start(
        EtcdOptions options, RunningMember member, CollectorRegistry registry, LimitReporter limits, ILogger log) =>
        options.PolicyFile.Length > 0 ? new MemberPolicy(options.PolicyFile, member, registry, limits, log) : null;

    /// <inheritdoc/>
    public void Dispose() => _reloader.Dispose();
}
