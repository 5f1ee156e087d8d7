using Grpc.Core;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace EtcdNet.Client.Extensions.Internal;

/// <summary>Checks that the cluster serves a linearizable read, as <c>etcdctl endpoint health</c> does.</summary>
internal sealed class ClientHealthCheck(EtcdClient client) : IHealthCheck
{
    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        try
        {
            await client.GetAsync("health", cancellationToken).ConfigureAwait(false);
        }
        catch (EtcdClientException error)
        {
            // A user need not have access to this key.
            if (error.StatusCode != StatusCode.PermissionDenied)
                return new HealthCheckResult(context.Registration.FailureStatus, error.Message, error);
        }
        return HealthCheckResult.Healthy();
    }
}
