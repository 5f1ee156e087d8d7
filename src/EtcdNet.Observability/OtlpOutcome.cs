namespace EtcdNet.Observability;

/// <summary>The result of an export call.</summary>
internal enum OtlpOutcome
{
    /// <summary>The collector accepted the data.</summary>
    Taken,

    /// <summary>The collector is unreachable or temporarily unavailable.</summary>
    TryAgain,

    /// <summary>The collector permanently rejected some or all of the data.</summary>
    Refused,
}
