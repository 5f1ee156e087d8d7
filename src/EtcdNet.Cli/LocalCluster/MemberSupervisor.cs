namespace EtcdNet.Cli.LocalCluster;

/// <summary>
/// Runs one member of a local cluster, possibly several times in succession, and reports unexpected exits. Calls must
/// not overlap.
/// </summary>
/// <param name="member">The member.</param>
/// <param name="folder">The cluster's directory.</param>
/// <param name="flags">The member's command line.</param>
/// <param name="error">Receives the reports.</param>
internal sealed class MemberSupervisor(LocalMember member, string folder, IReadOnlyList<string> flags, TextWriter error)
    : IDisposable
{
    private LocalMemberProcess? _process;
    private volatile bool _isStopping;
    private volatile bool _isKilled;

    public LocalMember Member => member;

    /// <summary>Completes with the exit code after the latest process has exited and that was reported.</summary>
    public Task<int> Exited { get; private set; } = Task.FromResult(0);

    /// <summary>Whether a process is running.</summary>
    public bool IsRunning => !Exited.IsCompleted;

    /// <summary>Whether the latest process was stopped or killed on request.</summary>
    public bool WasStopped => _isStopping || _isKilled;

    /// <summary>The ID of the latest process.</summary>
    public int ProcessId { get; private set; }

    /// <summary>Whether a majority of the voters is running.</summary>
    public static bool HaveQuorum(IEnumerable<MemberSupervisor> all) =>
        all.Where(static one => !one.Member.IsReplica).Sum(static voter => voter.IsRunning ? 1 : -1) > 0;

    /// <summary>Starts a process. The member must not be running.</summary>
    public void Start()
    {
        LocalMemberProcess process = LocalMemberProcess.Start(folder, flags);
        _process?.Dispose();
        _process = process;
        _isStopping = false;
        _isKilled = false;
        ProcessId = process.Id;
        Exited = WatchAsync(process);
    }

    /// <summary>Requests a graceful shutdown.</summary>
    public void Stop()
    {
        _isStopping = true;
        _process?.Stop();
    }

    /// <summary>Ends the process immediately, as a crash would.</summary>
    public void Kill()
    {
        _isKilled = true;
        _process?.Kill();
    }

    /// <inheritdoc/>
    public void Dispose() => _process?.Dispose();

    private async Task<int> WatchAsync(LocalMemberProcess process)
    {
        int code = await process.EndAsync().ConfigureAwait(false);
        if (_isKilled || (_isStopping && code == 0))
            return 0;
        string log = Path.Combine(folder, member.LogFile);
        string last = File.Exists(log) ? File.ReadLines(log).LastOrDefault("") : "";
        // Quote the last log line unless it is informational, as after a kill, where it does not explain the exit.
        string reason = last.Length == 0 || last.Contains("\"level\":\"info\"", StringComparison.Ordinal)
            ? ""
            : $", which ends with:\n  {last}";
        await error.WriteLineAsync(
            $"{member.Name} exited with code {code}. Its log is {log}{reason}").ConfigureAwait(false);
        return code;
    }
}
