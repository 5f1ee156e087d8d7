using EtcdNet.Core.Options;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Operations.Migration;
using EtcdNet.Storage;
using EtcdNet.Storage.Disk;
using EtcdNet.Storage.Etcd;
using EtcdNet.Storage.WriteAhead;

namespace EtcdNet.Cli.Migration;

/// <summary>
/// The member on this machine, locked against other migrations. Each operation uses a new disk object, because a
/// failure disables one.
/// </summary>
internal sealed class MigrationHost : IMigrationHost, IDisposable
{
    /// <summary>The path of the journal in a data directory.</summary>
    public const string JournalPath = "fixtures/etcdnet/migration.json";

    /// <summary>The path of the file that a running migration locks in its data directory.</summary>
    public const string LockPath = "fixtures/etcdnet/migration.lock";

    private const int JournalBytesMax = 1 << 20;

    private readonly MemberOptions _options;
    private readonly MemberLocation _location;
    private readonly ServiceCommands _commands;
    private readonly DirectoryOwner _owner;
    private readonly string _journal;
    private readonly IDisposable _lock;
    private MigrationBeacon? _beacon;

    /// <param name="options">The member's directories, and the settings that affect an import.</param>
    /// <param name="commands">Stops and starts the member.</param>
    /// <exception cref="MigrationException">The directory holds no member, or a migration is running.</exception>
    public MigrationHost(MemberOptions options, ServiceCommands commands)
    {
        (_options, _commands) = (options, commands);
        _location = new MemberLocation(options.DataDirectory, options.LogDirectory);
        if (!_location.HasMember(FileDisk.Create()))
            throw new MigrationException($"{_location.Root} does not hold a member's data");
        _owner = new DirectoryOwner(_location.Root);
        Get(_location.CreateOwnFixtures);
        _journal = Path.Combine(_location.Root, JournalPath);
        _lock = Get(disk => disk.TryLock(Path.Combine(_location.Root, LockPath)))
            ?? throw new MigrationException($"another migration is running on {_location.Root}");
    }

    /// <summary>The directory of the backup.</summary>
    public required string BackupDirectory { get; init; }

    /// <summary>The file with the new service's settings; empty if it is not given.</summary>
    public required string NewConfiguration { get; init; }

    /// <summary>Whether <see cref="InspectAsync"/> runs <see cref="ServiceCheck"/>.</summary>
    public required bool ChecksServices { get; init; }

    /// <summary>Whether <see cref="InspectAsync"/> runs <see cref="SpaceCheck"/>.</summary>
    public required bool ChecksSpace { get; init; }

    /// <summary>Reads a journal; null if the file does not exist.</summary>
    public static MigrationJournal? ReadJournal(IDisk disk, string path) =>
        disk.FileExists(path) ? MigrationJournal.Decode(disk.ReadAll(path, JournalBytesMax)) : null;

    public string ReadFormat() => Get(disk => _location.IsEtcd(disk) ? MigrationGoal.Etcd : MigrationGoal.EtcdNet);

    public WalMetadata ReadIdentity() => Get(_location.ReadIdentity);

    public bool IsInUse() => Get(_location.IsInUse);

    public void RejectUnconvertible() => _owner.Run(() =>
    {
        var disk = FileDisk.Create();
        _location.RejectUnconvertible(disk);
        if (_location.IsEtcd(disk))
            DirectoryCheck.Run(disk, _location);
    });

    public async Task<HostFindings> InspectAsync(MigrationGoal goal, MemberReport local, Version? clusterVersion)
    {
        var found = new HostFindings();
        if (ChecksServices)
        {
            found = await new ServiceCheck(goal, _options, _commands, clusterVersion).RunAsync(NewConfiguration)
                .ConfigureAwait(false);
        }
        if (ChecksSpace)
            found.Blockers.AddRange(SpaceCheck.Run(_options, BackupDirectory, local, FileDisk.Create()));
        return found;
    }

    public void RaiseFence(MigrationJournal journal) => _beacon ??= new MigrationBeacon(_location.Root, journal);

    public string? TakeRefusal() => _beacon?.TakeRefusal();

    public void ResolveConversions() => _owner.Run(() => _location.ResolveConversions(FileDisk.Create()));

    public void ConvertTo(string program) => _owner.Run(() =>
    {
        if (program == MigrationGoal.Etcd)
        {
            EtcdExport.RunInPlace(_location, _options.Progress);
        }
        else
        {
            EtcdImporter.RunIfDue(
                _options, FileDisk.Create, TimeProvider.System, Serilog.Core.Logger.None, CancellationToken.None);
        }
        _options.Progress?.End();
    });

    public MigrationJournal? ReadJournal()
    {
        try
        {
            return Get(disk => ReadJournal(disk, _journal));
        }
        catch (InvalidDataException error)
        {
            throw new MigrationException($"{_journal}: {error.Message}; delete it and start the member", error);
        }
    }

    public void WriteJournal(MigrationJournal journal) =>
        _owner.Run(() => FileDisk.Create().Replace(_journal, journal.Encode()));

    public Task<string?> StopAsync(string program) => _commands.StopAsync(program);

    public Task<string?> StartAsync(string program, CancellationToken abort) => _commands.StartAsync(program, abort);

    public void Dispose()
    {
        _beacon?.Dispose();
        _lock.Dispose();
    }

    private T Get<T>(Func<IDisk, T> read)
    {
        T result = default!;
        _owner.Run(() => result = read(FileDisk.Create()));
        return result;
    }
}
