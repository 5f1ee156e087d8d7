using EtcdNet.Core.Serving;

namespace EtcdNet.Api.Monitoring;

/// <summary>
/// The member state that the health endpoints need. The reads query one key, which need not exist, and bypass
/// authentication so that enabling it does not fail the checks.
/// </summary>
public interface IHealthProbe
{
    /// <summary>The active alarms of all members, by etcd's names (<c>NOSPACE</c>, <c>CORRUPT</c>).</summary>
    IReadOnlyCollection<string> Alarms { get; }

    /// <summary>What restricts the member.</summary>
    ServingState State { get; }

    /// <summary>Makes a local read. Throws on failure, and the response shows the exception's message.</summary>
    ValueTask ReadSerializableAsync(CancellationToken cancellation);

    /// <summary>Makes a quorum read. Throws on failure, and the response shows the exception's message.</summary>
    ValueTask ReadLinearizableAsync(CancellationToken cancellation);
}
