using EtcdNet.Protocol;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.Core.Policies;

/// <summary>The names of the limits, as errors and metric labels show them, and their errors.</summary>
public static class LimitErrors
{
    /// <summary>The request rate.</summary>
    public const string Requests = "requests-per-second";

    /// <summary>The byte rate.</summary>
    public const string Bytes = "bytes-per-second";

    /// <summary>The number of watches.</summary>
    public const string Watches = "watches";

    /// <summary>The number of leases.</summary>
    public const string Leases = "leases";

    /// <summary>The live bytes of a prefix.</summary>
    public const string QuotaBytes = "quota-bytes";

    /// <summary>The keys of a prefix.</summary>
    public const string QuotaKeys = "quota-keys";

    private const string MessageStart = "etcdnet: limit exceeded: ";

    /// <summary>Returns whether a limit of the policy caused an exception.</summary>
    public static bool IsLimit(EtcdException error) =>
        error.Code == GrpcStatus.ResourceExhausted && error.Message.StartsWith(MessageStart, StringComparison.Ordinal);

    internal static EtcdError Exceeded(string limit, long value, string subject) =>
        new(GrpcStatus.ResourceExhausted, $"{MessageStart}{limit} is {value} for {subject}");
}
