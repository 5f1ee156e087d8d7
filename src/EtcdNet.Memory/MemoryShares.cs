namespace EtcdNet.Memory;

/// <summary>A fraction of a number of bytes.</summary>
public readonly record struct Share(int Numerator, int Denominator)
{
    /// <summary>Returns this fraction of <paramref name="bytes"/>, rounded down.</summary>
    public long Of(long bytes) => bytes / Denominator * Numerator;
}

/// <summary>All fractions by which a member divides its memory. Their users explain the reasons.</summary>
public static class MemoryShares
{
    /// <summary>Fractions of the heap limit.</summary>
    public static class Heap
    {
        /// <summary>What every member needs: the buffers of FASTER, the store and the WAL, and metrics.</summary>
        public const long FixedBytes = 48 << 20;

        public static readonly Share OutsideQuota = new(1, 4);
        public static readonly Share BudgetMin = new(1, 8);

        /// <summary>Sessions may borrow memory while the whole process uses less than this.</summary>
        public static readonly Share ProcessWithLoan = new(3, 4);

        public static readonly Share IncomingStateMin = new(1, 4);
        public static readonly Share UnappliedEntries = new(1, 6);
        public static readonly Share CatchUpEntries = new(1, 16);
        public static readonly Share ReplayedEntries = new(1, 32);
        public static readonly Share RecordList = new(1, 32);
        public static readonly Share Tokens = new(1, 16);
        public static readonly Share V2Store = new(1, 64);
        public static readonly Share V2History = new(1, 128);
        public static readonly Share PooledArrays = new(1, 32);
        public static readonly Share PooledBlocks = new(1, 128);
        public static readonly Share Response = new(1, 8);
    }

    /// <summary>Fractions of <see cref="MemoryBudget.SessionBytes"/>.</summary>
    public static class Sessions
    {
        public static readonly Share Connections = new(7, 8);
        public static readonly Share OldestUsers = new(3, 4);
        public static readonly Share Newcomers = new(1, 8);
        public static readonly Share FreedAhead = new(1, 32);
    }

    /// <summary>Fractions of <see cref="MemoryBudget.DataBytes"/>.</summary>
    public static class Data
    {
        public static readonly Share Reservation = new(9, 16);
        public static readonly Share Waiters = new(1, 4);
        public static readonly Share OverdraftStep = new(1, 8);
        public static readonly Share Spare = new(1, 2);
        public static readonly Share SharedPerAccount = new(1, 8);
        public static readonly Share ResponseSection = new(1, 4);
        public static readonly Share JsonResponse = new(1, 2);
        public static readonly Share ParsedMessages = new(1, 4);
        public static readonly Share DelayedRejections = new(1, 16);
        public static readonly Share BackupLogFile = new(1, 16);
        public static readonly Share LiveEvents = new(1, 3);
        public static readonly Share LiveOverdraft = new(1, 16);
        public static readonly Share AppliedEvents = new(1, 4);
        public static readonly Share HistoryReaders = new(1, 4);
        public static readonly Share HistoryCursor = new(1, 12);

        /// <summary>Each queue, cache or other buffer of watches.</summary>
        public static readonly Share WatchBuffer = new(1, 8);
    }
}
