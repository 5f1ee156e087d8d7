using EtcdNet.Cli.Commands;
using EtcdNet.Operations.Backups;
using EtcdNet.Operations.Migration;

namespace EtcdNet.Host.Tests.Commands;

/// <summary>Tests what <c>snapshot restore</c> prints after a restore from a destination.</summary>
public sealed class RestoreReportTests
{
    [Theory]
    [InlineData(30, "01:00:00")]
    [InlineData(900, "02:00:00")]
    public void The_time_of_a_log_file_counts_only_if_it_reaches_the_restored_state(int last, string expected)
    {
        var chain = new BackupName("m", DateTimeOffset.UnixEpoch, Cluster: 0xc7, Sequence: 1, Revision: 1);
        BackupName backup = chain with { Time = chain.Time.AddHours(1), Sequence = 2, Revision = 600 };
        var file = new ArchiveFileName(chain, 20, (ulong)last, chain.Time.AddHours(2), After: 2);
        var source = new RestoreSource(backup, [file], backup.Time.AddMinutes(1));
        var state = new RestoredState(
            new RestoredMember(1, 0xc7, 600, 1), new BackupHistory(0xc7, 1, [source]), source, Revision: 600,
            Index: 900, HasSkippedFiles: false);
        using var output = new StringWriter();
        LocationRestore.Report(output, new RestoreTarget(), state, [state.History]);
        Assert.Contains($"saved at 1970-01-01T{expected}Z", output.ToString(), StringComparison.Ordinal);
    }
}
