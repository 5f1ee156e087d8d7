using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Core.Logging;
using Serilog;

namespace EtcdNet.Configuration;

/// <summary>Replaces out-of-range values that etcd tolerates with the values that etcd uses instead.</summary>
internal static class OptionsAdjuster
{
    private const int BcryptCostMin = 4;
    private const int BcryptCostMax = 31;
    private const int BcryptCostDefault = 10;
    private const ulong SnapshotCountDefault = 10_000;
    private static readonly TimeSpan s_progressNotifyMin = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan s_progressNotifyDefault = TimeSpan.FromMinutes(10);

    /// <summary>Returns the adjusted options, and logs the same warnings as etcd.</summary>
    public static EtcdOptions Adjust(EtcdOptions options, FlagValues values, ILogger log) => options with
    {
        Member = options.Member with
        {
            // Read here, because the warning names the given cost, which may not fit in the property.
            BcryptCost = BcryptCost(values.Integer("bcrypt-cost"), log),
            WatchProgressInterval = ProgressNotify(options.Member.WatchProgressInterval, log),
            SnapshotCount = options.Member.SnapshotCount == 0 ? SnapshotCountDefault : options.Member.SnapshotCount,
        },
        MaxConcurrentStreams = options.MaxConcurrentStreams == 0 ? uint.MaxValue : options.MaxConcurrentStreams,
    };

    private static int BcryptCost(long cost, ILogger log)
    {
        if (cost is >= BcryptCostMin and <= BcryptCostMax)
            return (int)cost;
        log.With(("min-cost", BcryptCostMin), ("max-cost", BcryptCostMax), ("default-cost", BcryptCostDefault),
                ("given-cost", cost))
            .Warning("use default bcrypt cost instead of the invalid given cost");
        return BcryptCostDefault;
    }

    private static TimeSpan ProgressNotify(TimeSpan interval, ILogger log)
    {
        if (interval <= TimeSpan.Zero)
            return s_progressNotifyDefault;
        if (interval >= s_progressNotifyMin)
            return interval;
        log.With(("min-watch-progress-notify-interval", s_progressNotifyMin))
            .Warning("adjusting watch progress notify interval to minimum period");
        return s_progressNotifyMin;
    }
}
