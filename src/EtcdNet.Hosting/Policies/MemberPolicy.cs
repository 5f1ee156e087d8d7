using EtcdNet.Hosting.Common;
using EtcdNet.Hosting.Configuration.Options;
using EtcdNet.Memory;
using EtcdNet.Server;
using EtcdNet.Server.Policies;
using Prometheus;
using Serilog;

namespace EtcdNet.Hosting.Policies;

/// <summary>Connects the policy file (<c>--etcdnet-policy-file</c>) to a member.</summary>
internal sealed class MemberPolicy : IDisposable
{
    private readonly PolicyReloader _reloader;

    private MemberPolicy(string path, RunningMember member, CollectorRegistry registry, ILogger log)
    {
        var metrics = new PolicyMetrics(registry, TimeProvider.System);
        PolicyEnforcer enforcer = member.EnablePolicy(metrics.Rejected);
        Clients = enforcer.Clients;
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
        EtcdOptions options, RunningMember member, CollectorRegistry registry, ILogger log) =>
        options.PolicyFile.Length > 0 ? new MemberPolicy(options.PolicyFile, member, registry, log) : null;

    /// <inheritdoc/>
    public void Dispose() => _reloader.Dispose();
}
