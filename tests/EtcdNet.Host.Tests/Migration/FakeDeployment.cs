using EtcdNet.Cli.Migration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Core.Versioning;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Storage.WriteAhead;
using EtcdNet.Testing;

namespace EtcdNet.Host.Tests.Migration;

/// <summary>
/// A host and its three-voter cluster. It numbers all operations, can fail or interrupt any of them, and asserts the
/// safety rules whenever the member is stopped, converted or started.
/// </summary>
internal sealed class FakeDeployment(string initial) : IMigrationHost, IMigrationCluster
{
    public const ulong LocalId = 1;

    private readonly ManualTimeProvider _time = new();
    private ulong _leader = LocalId;
    private ulong _index = 100;
    private bool _hasLock;
    private bool _isConversionOpen;
    private bool _isFenced;

    private ulong Leader => IsLearner ? 2 : _leader;

    /// <summary>The format of the data.</summary>
    public string Format { get; set; } = initial;

    /// <summary>The running program, or null.</summary>
    public string? Running { get; set; } = initial;

    public MigrationJournal? Journal { get; private set; }

    /// <summary>The operations that change something, in order.</summary>
    public List<string> Changes { get; } = [];

    /// <summary>The number of operations of the latest run.</summary>
    public int Operations { get; private set; }

    /// <summary>The operation that fails in the next run.</summary>
    public int FailAt { get; set; }

    /// <summary>Whether that operation takes effect before it fails.</summary>
    public bool FailsAfterEffect { get; set; }

    /// <summary>The operation before which the next run is killed.</summary>
    public int KillAt { get; set; } = int.MaxValue;

    /// <summary>Called after each change, with its entry in <see cref="Changes"/>.</summary>
    public Action<string>? Changed { get; set; }

    /// <summary>Called after each observation of the cluster.</summary>
    public Action? Observed { get; set; }

    public ulong ClusterId { get; set; } = 7;

    public string ClusterVersion { get; set; } = "3.5.0";

    public bool IsPeerDown { get; set; }

    public bool IsLockedElsewhere { get; set; }

    public bool IgnoresStop { get; set; }

    /// <summary>Whether the running program uses another data directory.</summary>
    public bool UsesOtherData { get; set; }

    /// <summary>The identity of the running program, if it is not the member's.</summary>
    public Responder? Stranger { get; set; }

    /// <summary>The version that the local member reports.</summary>
    public string LocalVersion { get; set; } = "3.5.30";

    /// <summary>Why a server has refused to start.</summary>
    public string? Refusal { get; set; }

    /// <summary>Whether the next start command runs until it is killed.</summary>
    public bool StartHangs { get; set; }

    /// <summary>The result of inspecting the host.</summary>
    public HostFindings Findings { get; } = new();

    public bool IsLearner { get; init; }

    public bool Lags { get; set; }

    public uint LocalHash { get; set; }

    /// <summary>Runs a migration, and returns its error message, or null if it succeeded.</summary>
    public async Task<string?> RunAsync(string target)
    {
        Operations = 0;
        var poller = new Poller(TimeSpan.FromSeconds(2), _time, pause =>
        {
            _time.Advance(pause);
            return Task.CompletedTask;
        });
        try
        {
            await MemberMigration.RunAsync(new MigrationGoal(target), this, this, poller, static _ => { });
            return null;
        }
        catch (Exception error) when (error is OperationCanceledException || MigrationException.IsFailure(error))
        {
            return error.Message;
        }
        finally
        {
            (FailAt, KillAt, _hasLock, _isFenced) = (0, int.MaxValue, false, false);
        }
    }

    public string ReadFormat() => Do(() => Format);

    public WalMetadata ReadIdentity() => Do(static () => new WalMetadata(LocalId, 7));

    public bool IsInUse() => Do(() => Running is not null && !UsesOtherData);

    public void RejectUnconvertible() => Do(static () => true);

    public Task<HostFindings> InspectAsync(MigrationGoal goal, MemberReport local, Version? clusterVersion) =>
        Task.FromResult(Do(() => Findings));

    public void RaiseFence(MigrationJournal journal) => Do(() => _isFenced = true);

    public string? TakeRefusal()
    {
        string? refusal = Refusal;
        Refusal = null;
        return refusal;
    }

    public void ResolveConversions() => Do(() => _isConversionOpen = false);

    public void ConvertTo(string program)
    {
        if (Running is not null)
            throw new IOException("the data is in use");
        Change("begin conversion", () => _isConversionOpen = true);
        Change($"convert to {program}", () => Format = program);
        Change("end conversion", () => _isConversionOpen = false);
    }

    public MigrationJournal? ReadJournal() => Do(() => Journal);

    public void WriteJournal(MigrationJournal journal) => Do(() => Journal = journal);

    public Task<string?> StopAsync(string program) => Command($"stop {program}", () =>
    {
        Assert.Contains("back up", Changes);
        bool isWrong = Stranger is not null || EtcdVersion.Minor(LocalVersion) < EtcdVersion.Minor(ClusterVersion);
        if (!isWrong)
            Assert.Equal("stop", Journal?.Step);
        if (Running is null)
            return;
        Assert.Equal(Running, program);
        Assert.True(isWrong || (_hasLock && !IsPeerDown && Leader != LocalId), "the cluster cannot spare the member");
        if (!IgnoresStop)
            (Running, Stranger, UsesOtherData) = (null, null, UsesOtherData && !isWrong);
    });

    public async Task<string?> StartAsync(string program, CancellationToken abort)
    {
        string? failure = await LaunchAsync(program);
        if (!StartHangs)
            return failure;
        StartHangs = false;
        var killed = new TaskCompletionSource<string?>();
        await using CancellationTokenRegistration registration = abort.Register(() => killed.SetResult("was killed"));
        return await killed.Task;
    }

    public Task<Responder?> IdentifyAsync(string url) =>
        Task.FromResult(Do(() => Running is null ? null : Stranger ?? new Responder(LocalId, 7, 3)));

    private Task<string?> LaunchAsync(string program) => Command($"start {program}", () =>
    {
        Assert.True(_isFenced);
        Assert.Null(Running);
        Assert.False(_isConversionOpen);
        Assert.Equal(Format, program);
        // Only a rollback may continue after the journal could not be written.
        if (FailAt == 0)
            Assert.Equal("start", Journal?.Step);
        Running = program;
    });

    public void AddEndpoints(IEnumerable<string> urls)
    {
        foreach (string url in urls)
            Assert.StartsWith("http://127.0.0.1:", url, StringComparison.Ordinal);
    }

    public Task<ClusterReport> ObserveAsync() => Task.FromResult(Do(() =>
    {
        List<MemberReport> members =
            [Report(LocalId, Running), Report(2, "etcd"), Report(3, IsPeerDown ? null : "etcd")];
        if (IsLearner)
            members.Add(Report(4, "etcd"));
        Observed?.Invoke();
        if (Stranger is { } stranger)
            return new(default, stranger.ClusterId, [Report(stranger.MemberId, Running)], new FlagMentions());
        return new ClusterReport(default, ClusterId, members, new FlagMentions());
    }));

    public Task<bool> HasV2DataAsync(ClusterReport report) => Task.FromResult(Do(static () => false));

    public Task<bool> TryLockAsync(ClusterReport report, ulong memberId) => Task.FromResult(Do(() =>
    {
        _index++;
        return _hasLock = !IsLockedElsewhere;
    }));

    public Task UnlockAsync(ulong memberId)
    {
        _hasLock = false;
        return Task.CompletedTask;
    }

    public Task<string> BackUpAsync(MemberReport source)
    {
        Assert.False(source.Member.IsLearner);
        Change("back up", static () => { });
        return Task.FromResult("backup.db");
    }

    public Task MoveLeaderAsync(MemberReport leader, ulong successorId)
    {
        Change("move leader", () => _leader = successorId);
        return Task.CompletedTask;
    }

    public Task<HashKVResponse> HashAsync(MemberReport member, long revision) =>
        Task.FromResult(Do(() => new HashKVResponse { Hash = member.Member.ID == LocalId ? LocalHash : 0 }));

    private MemberReport Report(ulong id, string? running)
    {
        var report = new MemberReport(new Member { ID = id, Name = $"m{id}", IsLearner = IsLearner && id == LocalId });
        report.Member.ClientURLs.Add($"http://127.0.0.1:{id}");
        return running is null ? report with { Error = "connection refused" } : report with
        {
            Endpoint = $"http://127.0.0.1:{id}",
            EtcdNetVersion = running == "etcdnet" ? "0.1.0" : null,
            Status = new StatusResponse
            {
                Header = new ResponseHeader { Revision = 9 },
                Version = id == LocalId ? LocalVersion : "3.5.30",
                StorageVersion = ClusterVersion,
                Leader = Leader,
                RaftIndex = _index,
                RaftAppliedIndex = id == LocalId && Lags ? 1 : _index,
            },
        };
    }

    private Task<string?> Command(string name, Action effect)
    {
        try
        {
            Change(name, effect);
            return Task.FromResult<string?>(null);
        }
        catch (IOException error)
        {
            return Task.FromResult<string?>(error.Message);
        }
    }

    private void Change(string name, Action effect) => Do(() =>
    {
        effect();
        Changes.Add(name);
        Changed?.Invoke(name);
        return true;
    });

    private T Do<T>(Func<T> operation)
    {
        if (++Operations >= KillAt)
            throw new OperationCanceledException("killed");
        if (Operations != FailAt)
            return operation();
        if (FailsAfterEffect)
            operation();
        throw new IOException("injected failure");
    }
}
