using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Operations.Backups;

/// <summary>Describes a member's backups at each destination, for operators. Thread-safe.</summary>
public sealed class BackupListing
{
    /// <summary>How long a caller waits for a destination.</summary>
    internal static readonly TimeSpan ListTimeout = TimeSpan.FromSeconds(5);

    private const int FilesMax = 200;

    private readonly IReadOnlyList<BackupSchedule> _schedules;
    private readonly TimeProvider _time;
    private readonly CancellationToken _stopped;
    private readonly Lock _gate = new();

    // Callers share the listing that is in progress, so that a hung destination does not block a thread for each call.
    private readonly Task<BackupDestination>?[] _listings;

    internal BackupListing(IReadOnlyList<BackupSchedule> schedules, TimeProvider time, CancellationToken stopped)
    {
        (_schedules, _time, _stopped) = (schedules, time, stopped);
        _listings = new Task<BackupDestination>?[schedules.Count];
    }

    /// <summary>Lists all destinations concurrently. It does not authorize the caller.</summary>
    public async Task<BackupsResponse> DescribeAsync(CancellationToken cancellation)
    {
        var response = new BackupsResponse();
        var destinations = new Task<BackupDestination>[_schedules.Count];
        for (int i = 0; i < destinations.Length; i++)
        {
            response.IntervalSeconds = (long)Math.Ceiling(_schedules[i].Interval.TotalSeconds);
            destinations[i] = DescribeDestinationAsync(i, cancellation);
        }
        response.Destinations.AddRange(await Task.WhenAll(destinations).ConfigureAwait(false));
        return response;
    }

    private async Task<BackupDestination> DescribeDestinationAsync(int index, CancellationToken cancellation)
    {
        BackupSchedule schedule = _schedules[index];
        var destination = new BackupDestination
        {
            Location = schedule.Target.Location,
            LastSuccess = schedule.NewestVerified?.Time.ToUnixTimeSeconds() ?? 0,
            Error = schedule.LastError ?? "",
        };
        try
        {
            BackupDestination content =
                await ListAsync(index).WaitAsync(ListTimeout, _time, cancellation).ConfigureAwait(false);
            destination.MergeFrom(content);
        }
        catch (Exception error) when (!cancellation.IsCancellationRequested)
        {
            string reason = error is TimeoutException
                ? $"the destination did not respond within {ListTimeout.TotalSeconds} seconds"
                : BackupLogging.Reason(error);
            if (destination.Error.Length == 0)
                destination.Error = reason;
        }
        return destination;
    }

    private async Task<BackupDestination> ReadAsync(BackupOwner owner, IBackupTarget target)
    {
        // Include the member's other histories, which can be restored too.
        ListingSummary summary = await ListingSummary
            .ReadAsync(target, name => name.Member == owner.Member && name.Cluster == owner.Cluster, _time, _stopped)
            .ConfigureAwait(false);
        var destination = new BackupDestination();
        foreach (BackupName backup in owner.BackupsIn(summary.Backups).Reverse().Take(FilesMax))
        {
            destination.Files.Add(new BackupFile
            {
                Name = backup.ToString(), Time = backup.Time.ToUnixTimeSeconds(), Revision = backup.Revision,
                Compressed = backup.IsCompressed,
            });
        }
        IReadOnlyList<BackupRange> ranges = await BackupRanges.OfAsync(summary, target, _stopped).ConfigureAwait(false);
        foreach (BackupRange range in ranges.Reverse())
        {
            range.Backups.Clear();
            if (range.LogFiles > 0 && destination.Ranges.Count < FilesMax)
                destination.Ranges.Add(range);
        }
        return destination;
    }

    private Task<BackupDestination> ListAsync(int index)
    {
        lock (_gate)
        {
            if (_listings[index] is { IsCompleted: false } running)
                return running;
            return _listings[index] = ReadAsync(_schedules[index].Owner, _schedules[index].Target);
        }
    }
}
