using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace EtcdNet.Embedded.Hosting;

/// <summary>Checks whether the member can serve a linearizable read, as <c>/readyz</c> does.</summary>
internal sealed class MemberHealthCheck(HostedMember member) : IHealthCheck
{
    /// <inheritdoc/>
    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        string? fault = await member.Started().FindFaultAsync(cancellationToken).ConfigureAwait(false);
        return fault is null ? HealthCheckResult.Healthy() : new HealthCheckResult(context.Registration.FailureStatus, fault);
    }
}
