using EtcdNet.StateMachine.Mvcc;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Progress;

namespace EtcdNet.Operations.Migration;

/// <summary>Reads keys from a private, temporary restore, which a replay of the log needs. No member runs.</summary>
public sealed class BackupKeys : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("etcdnet-revert-").FullName;
    private readonly ExitCleanup _cleanup;
    private StoppedMember? _member;

    /// <summary>Creates the temporary directory, which is also removed if a signal ends the process.</summary>
    public BackupKeys() => _cleanup = new ExitCleanup(() => Directory.Delete(_directory, recursive: true));

    /// <summary>Lets <c>restore</c> run a plan for the temporary member, and returns that member's store.</summary>
    public MvccStore Open(string file, ProgressMeter progress, Action<RestorePlan> restore)
    {
        var plan = new RestorePlan
        {
            File = file,
            DataDirectory = Path.Combine(_directory, "data"),
            Name = "backup",
            Cluster = new Dictionary<string, IReadOnlyList<string>> { ["backup"] = ["http://localhost:2380"] },
            ClusterToken = "backup",
            Progress = progress,
        };
        restore(plan);
        _member = StoppedMember.Open(plan.DataDirectory, null, FileDisk.Create(), progress);
        return _member.Machine.Store;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _member?.Dispose();
        _cleanup.Dispose();
    }
}
