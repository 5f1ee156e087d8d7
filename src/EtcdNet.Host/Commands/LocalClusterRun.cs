using EtcdNet.Host.LocalCluster;

namespace EtcdNet.Host.Commands;

/// <summary>Starts, monitors and stops the processes of a local cluster.</summary>
/// <param name="folder">The cluster's directory.</param>
/// <param name="members">The members.</param>
/// <param name="serves">Checks whether a member serves clients.</param>
/// <param name="terminal">Receives the output.</param>
internal sealed class LocalClusterRun(string folder, IReadOnlyList<LocalMember> members, Func<LocalMember, Task<bool>> serves, CommandTerminal terminal)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromMilliseconds(100);

    private bool _isStopping;

    /// <summary>Runs until a stop is requested or all members have exited.</summary>
    /// <returns>0 if a stop was requested and all remaining members exited cleanly.</returns>
    public async Task<int> RunAsync(CancellationToken stop)
    {
        var processes = new List<LocalMemberProcess>();
        try
        {
            foreach (LocalMember member in members)
                processes.Add(LocalMemberProcess.Start(member, folder, members));
            Task<int[]> ends = Task.WhenAll(processes.Select(WatchAsync));
            bool isReady = await UntilReadyAsync(processes, stop).ConfigureAwait(false);
            if (isReady)
                await terminal.Output.WriteAsync(Screen(processes)).ConfigureAwait(false);
            else if (!stop.IsCancellationRequested)
                await terminal.Error.WriteLineAsync("Too few members are left to form the cluster.").ConfigureAwait(false);
            if (isReady)
                await Task.WhenAny(ends, Task.Delay(Timeout.Infinite, stop)).ConfigureAwait(false);
            _isStopping = true;
            bool wasStopped = stop.IsCancellationRequested;
            processes.ForEach(static process => process.Stop());
            int[] codes = await ends.ConfigureAwait(false);
            return wasStopped && codes.All(static code => code == 0) ? 0 : 1;
        }
        finally
        {
            foreach (LocalMemberProcess process in processes)
                process.Dispose();
        }
    }

    /// <summary>
    /// Waits for a member to exit, and reports an unexpected exit. Returns the member's exit code if the cluster is
    /// being stopped, and 0 if the member exited earlier.
    /// </summary>
    private async Task<int> WatchAsync(LocalMemberProcess process)
    {
        int code = await process.EndAsync().ConfigureAwait(false);
        if (_isStopping && code == 0)
            return 0;
        string log = Path.Combine(folder, process.Member.LogFile);
        string last = File.Exists(log) ? File.ReadLines(log).LastOrDefault("") : "";
        // Quote the last log line unless it is informational, as after a kill, where it does not explain the exit.
        string reason = last.Contains("\"level\":\"info\"", StringComparison.Ordinal) ? "" : $", which ends with:\n  {last}";
        await terminal.Error.WriteLineAsync(
            $"{process.Member.Name} exited with code {code}. Its log is {log}{reason}").ConfigureAwait(false);
        return _isStopping ? code : 0;
    }

    /// <summary>
    /// Waits until the members serve clients. Returns false if a stop is requested or a quorum becomes impossible.
    /// </summary>
    private async Task<bool> UntilReadyAsync(List<LocalMemberProcess> processes, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            LocalMemberProcess[] running = [.. processes.Where(static process => process.Runs)];
            if (running.Length <= members.Count / 2)
                return false;
            bool[] served = await Task.WhenAll(running.Select(process => serves(process.Member))).ConfigureAwait(false);
            if (served.All(static served => served))
                return true;
            await Task.WhenAny(Task.Delay(s_interval, stop)).ConfigureAwait(false);
        }
        return false;
    }

    private static string SetEndpoints(string urls) =>
        OperatingSystem.IsWindows() ? $"$env:ETCDCTL_ENDPOINTS = \"{urls}\"" : $"export ETCDCTL_ENDPOINTS={urls}";

    private string Screen(IEnumerable<LocalMemberProcess> processes) =>
        $"""
        {string.Join('\n', processes.Where(static process => process.Runs).Select(static process =>
            $"{process.Member.Name}  clients {process.Member.ClientUrl}  members {process.Member.PeerUrl}  process {process.Id}"))}

        The cluster is ready. In another terminal:

            {SetEndpoints(string.Join(',', members.Select(static member => member.ClientUrl)))}
            etcdctl put greeting hello
            etcdctl endpoint status -w table

        Data and logs are in {folder}
        Ctrl+C stops all members; the same command starts them again with their data.

        """;
}
