using System.Threading.Channels;
using EtcdNet.Cli.LocalCluster;

namespace EtcdNet.Cli.Commands;

/// <summary>Starts, monitors and stops the processes of a local cluster.</summary>
/// <param name="folder">The cluster's directory.</param>
/// <param name="members">The members.</param>
/// <param name="serves">Checks whether a member serves clients.</param>
/// <param name="terminal">Receives the output.</param>
internal sealed class LocalClusterRun(
    string folder, IReadOnlyList<LocalMember> members, Func<LocalMember, Task<bool>> serves, CommandTerminal terminal)
{
    private static readonly TimeSpan s_interval = TimeSpan.FromMilliseconds(100);

    /// <summary>Additional server flags for every member.</summary>
    public IReadOnlyList<string> ServerFlags { get; init; } = [];

    /// <summary>Whether the members serve the web console.</summary>
    public bool HasConsole { get; init; }

    /// <summary>Runs until a stop is requested or all members have exited by themselves.</summary>
    /// <returns>0 if a stop was requested and all remaining members exited cleanly.</returns>
    public async Task<int> RunAsync(CancellationToken stop)
    {
        MemberSupervisor[] supervisors =
        [
            .. members.Select(member =>
                new MemberSupervisor(member, folder, [.. member.Flags(members), .. ServerFlags], terminal.Error)),
        ];
        try
        {
            foreach (MemberSupervisor supervisor in supervisors)
                supervisor.Start();
            bool hasQuit = false;
            if (await UntilReadyAsync(supervisors, stop).ConfigureAwait(false))
            {
                await terminal.Output.WriteAsync(Screen(Running(supervisors)), CancellationToken.None)
                    .ConfigureAwait(false);
                hasQuit = await ServeCommandsAsync(supervisors, stop).ConfigureAwait(false);
            }
            else if (!stop.IsCancellationRequested)
            {
                await terminal.Error.WriteLineAsync(
                    "Too few members are left to form the cluster.",
                    CancellationToken.None).ConfigureAwait(false);
            }
            bool wasStopped = hasQuit || stop.IsCancellationRequested;
            MemberSupervisor[] running = Running(supervisors);
            foreach (MemberSupervisor supervisor in running)
                supervisor.Stop();
            int[] codes = await Task.WhenAll(running.Select(static member => member.Exited)).ConfigureAwait(false);
            return wasStopped && codes.All(static code => code == 0) ? 0 : 1;
        }
        finally
        {
            foreach (MemberSupervisor supervisor in supervisors)
                supervisor.Dispose();
        }
    }

    private static MemberSupervisor[] Running(MemberSupervisor[] supervisors) =>
        Array.FindAll(supervisors, static supervisor => supervisor.IsRunning);

    /// <summary>
    /// Executes typed commands until a stop is requested or all members have exited by themselves. Returns whether the
    /// user typed "quit".
    /// </summary>
    private async Task<bool> ServeCommandsAsync(MemberSupervisor[] supervisors, CancellationToken stop)
    {
        using var roles = new MemberRoles();
        var shell = new ClusterShell(supervisors, roles.OfAsync, terminal.OutputStream);
        ChannelReader<string> lines = TypedLines.Start();
        Task<string> line = lines.ReadAsync(stop).AsTask();
        while (!stop.IsCancellationRequested)
        {
            MemberSupervisor[] running = Running(supervisors);
            if (running.Length == 0 && !Array.Exists(supervisors, static supervisor => supervisor.WasStopped))
                break;
            Task[] events = [line, .. running.Select(static supervisor => supervisor.Exited)];
            await Task.WhenAny(events).ConfigureAwait(false);
            if (!line.IsCompletedSuccessfully)
                continue;
            if (!await shell.ExecuteAsync(await line.ConfigureAwait(false), stop).ConfigureAwait(false))
                return true;
            line = lines.ReadAsync(stop).AsTask();
        }
        return false;
    }

    /// <summary>
    /// Waits until the members serve clients. Returns false if a stop is requested or a quorum becomes impossible.
    /// </summary>
    private async Task<bool> UntilReadyAsync(MemberSupervisor[] supervisors, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            MemberSupervisor[] running = Running(supervisors);
            if (!MemberSupervisor.HaveQuorum(supervisors))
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

    private static string Describe(MemberSupervisor supervisor) =>
        $"{supervisor.Member.Name}  clients {supervisor.Member.ClientUrl}  members {supervisor.Member.PeerUrl}  "
        + $"process {supervisor.ProcessId}{(supervisor.Member.IsReplica ? "  replica" : "")}";

    private string ConsoleLine(MemberSupervisor[] running) =>
        HasConsole && running is [var first, ..] ? $"The web console is at {first.Member.ClientUrl}/console\n" : "";

    private string Screen(MemberSupervisor[] running) =>
        $"""
        {string.Join('\n', running.Select(Describe))}

        The cluster is ready. In another terminal:

            {SetEndpoints(string.Join(',', members.Where(static m => !m.IsReplica).Select(static m => m.ClientUrl)))}
            etcdnet put greeting hello
            etcdnet status

        {ConsoleLine(running)}Data and logs are in {folder}
        To try a failover, type here: status, kill leader, stop 1, start 1, restart 1, help or quit.
        Ctrl+C stops all members; the same command starts them again with their data.

        """;
}
