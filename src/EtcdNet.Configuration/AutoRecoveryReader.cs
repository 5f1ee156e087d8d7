using EtcdNet.Configuration.Flags;
using EtcdNet.Operations.AutoRecovery;

namespace EtcdNet.Configuration;

/// <summary>Reads and validates the flags of automatic promotion and disarming.</summary>
internal static class AutoRecoveryReader
{
    /// <summary>Returns null if both features are off.</summary>
    /// <exception cref="ConfigurationException">A period is out of range.</exception>
    public static AutoRecoveryOptions? Read(FlagValues values)
    {
        TimeSpan? promoteAfter = Period(values, "etcdnet-auto-promote", "etcdnet-auto-promote-after");
        TimeSpan? disarmAfter = Period(values, "etcdnet-auto-disarm", "etcdnet-auto-disarm-after");
        return promoteAfter is null && disarmAfter is null ? null : new AutoRecoveryOptions
        {
            PromoteAfter = promoteAfter,
            PermanentLearners = values.List("etcdnet-auto-promote-exclude"),
            DisarmAfter = disarmAfter,
        };
    }

    private static TimeSpan? Period(FlagValues values, string switchFlag, string periodFlag)
    {
        if (!values.Bool(switchFlag))
            return null;
        TimeSpan period = values.Duration(periodFlag);
        return period >= TimeSpan.FromSeconds(1) && period <= TimeSpan.FromHours(24)
            ? period
            : throw new ConfigurationException($"--{periodFlag} must be between 1s and 24h");
    }
}
