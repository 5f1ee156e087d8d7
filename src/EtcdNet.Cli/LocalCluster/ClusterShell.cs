using System.ComponentModel;
using EtcdNet.Cli.Terminal;
using EtcdNet.Configuration;

namespace EtcdNet.Cli.LocalCluster;

/// <summary>Executes the commands that a user types while a local cluster runs.</summary>
/// <param name="members">The members.</param>
/// <param name="roleOf">Returns the role of a running member, as <see cref="MemberRoles"/> does.</param>
/// <param name="output">Receives the responses.</param>
internal sealed class ClusterShell(
    IReadOnlyList<MemberSupervisor> members, Func<LocalMember, Task<string>> roleOf, TerminalStream output)
{
    private const int LeaderAttempts = 50;
    private const string Help = """
        status          Show the role of each member
        stop MEMBER     Shut a member down gracefully; a leader hands over first
        kill MEMBER     End a member immediately, like a crash
        start MEMBER    Start a stopped member with its data
        restart MEMBER  Stop a member and start it again
        quit            Stop all members and exit
        MEMBER is a number (2), a name (m2, or r1 for a replica) or "leader".
        """;

    private static readonly TimeSpan s_leaderInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan s_exitTimeout = TimeSpan.FromSeconds(30);

    /// <summary>Executes one line. Returns false if it asks to quit.</summary>
    /// <param name="line">The line.</param>
    /// <param name="stop">Ends any wait early.</param>
    public async Task<bool> ExecuteAsync(string line, CancellationToken stop)
    {
        switch (line.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries))
        {
            case []:
                break;
            case ["quit" or "exit"]:
                return false;
            case ["help" or "?", ..]:
                await output.Writer.WriteLineAsync(Help, CancellationToken.None).ConfigureAwait(false);
                break;
            case ["status"]:
                await ShowStatusAsync().ConfigureAwait(false);
                break;
            case [("stop" or "kill" or "start" or "restart") and var verb, var name]:
                if (await FindAsync(name, stop).ConfigureAwait(false) is { } member)
                    await ChangeAsync(verb, member, stop).ConfigureAwait(false);
                break;
            case [("stop" or "kill" or "start" or "restart") and var verb, ..]:
                Warn($"Name one member, for example: {verb} 1");
                break;
            case ["status" or "quit" or "exit", ..]:
                Warn("This command takes no arguments.");
                break;
            case [var unknown, ..]:
                string[] known = ["status", "stop", "kill", "start", "restart", "quit", "help"];
                Warn($"Unknown command \"{unknown}\"{DidYouMean.Hint(unknown, known, "")} (\"help\" lists them)");
                break;
        }
        return true;
    }

    private async Task ShowStatusAsync()
    {
        string[] roles = await RolesAsync().ConfigureAwait(false);
        var table = new TextTable("MEMBER", "STATE", "CLIENT URL", "PROCESS");
        for (int i = 0; i < members.Count; i++)
        {
            MemberSupervisor member = members[i];
            Tone tone = roles[i] switch
            {
                MemberRoles.Leader => Tone.Good,
                "follower" or "replica" => Tone.Normal,
                _ => Tone.Warning,
            };
            string process = member.IsRunning ? $"{member.ProcessId}" : "-";
            table.Add(member.Member.Name, new Cell(roles[i], tone), member.Member.ClientUrl, process);
        }
        table.Write(output);
    }

    private Task<string[]> RolesAsync() =>
        Task.WhenAll(members.Select(member => member.IsRunning ? roleOf(member.Member) : Task.FromResult("stopped")));

    private async Task<MemberSupervisor?> FindAsync(string name, CancellationToken stop)
    {
        if (name == MemberRoles.Leader)
            return await FindLeaderAsync(stop).ConfigureAwait(false);
        MemberSupervisor? found = members.FirstOrDefault(m => m.Member.Name == name || m.Member.Name == $"m{name}");
        if (found is null)
        {
            string names = string.Join(", ", members.Select(static member => member.Member.Name));
            Warn($"Unknown member \"{name}\"; the members are {names}.");
        }
        return found;
    }

    /// <summary>Returns the leader. It waits briefly, because an election may be in progress.</summary>
    private async Task<MemberSupervisor?> FindLeaderAsync(CancellationToken stop)
    {
        for (int attempt = 0; attempt < LeaderAttempts && HasQuorum && !stop.IsCancellationRequested; attempt++)
        {
            string[] roles = await RolesAsync().ConfigureAwait(false);
            int leader = Array.IndexOf(roles, MemberRoles.Leader);
            if (leader >= 0 && leader == Array.LastIndexOf(roles, MemberRoles.Leader))
                return members[leader];
            await Task.WhenAny(Task.Delay(s_leaderInterval, stop)).ConfigureAwait(false);
        }
        Warn("The cluster has no leader.");
        return null;
    }

    private bool HasQuorum => MemberSupervisor.HaveQuorum(members);

    private async Task ChangeAsync(string verb, MemberSupervisor member, CancellationToken stop)
    {
        if (verb == "start" ? member.IsRunning : verb != "restart" && !member.IsRunning)
        {
            Warn($"{member.Member.Name} is {(member.IsRunning ? "already" : "not")} running.");
            return;
        }
        if (member.IsRunning && !await EndAsync(member, kill: verb == "kill", stop).ConfigureAwait(false))
            return;
        if (verb is "start" or "restart")
            Start(member);
        else
            Report($"{(verb == "kill" ? "Killed" : "Stopped")} {member.Member.Name}.");
    }

    private async Task<bool> EndAsync(MemberSupervisor member, bool kill, CancellationToken stop)
    {
        if (kill)
            member.Kill();
        else
            member.Stop();
        await Task.WhenAny(member.Exited, Task.Delay(s_exitTimeout, stop)).ConfigureAwait(false);
        if (stop.IsCancellationRequested)
            return false;
        if (member.IsRunning)
            Warn($"{member.Member.Name} has not exited yet; \"kill {member.Member.Name}\" ends it.");
        return !member.IsRunning;
    }

    private void Start(MemberSupervisor member)
    {
        try
        {
            member.Start();
            Report($"Started {member.Member.Name} as process {member.ProcessId}.");
        }
        catch (Win32Exception error)
        {
            Warn($"Cannot start {member.Member.Name}: {error.Message}");
        }
    }

    private void Report(string change)
    {
        string running = $"{change} Running: {members.Count(static member => member.IsRunning)} of {members.Count}";
        if (HasQuorum)
            output.WriteLine($"{running}.");
        else if (members.Any(static member => member.Member.IsReplica))
            Warn($"{running}, which is not a quorum: replicas do not vote, so writes fail until more voters start.");
        else
            Warn($"{running}, which is not a quorum: writes fail until more members start.");
    }

    private void Warn(string message) => output.WriteLine(new Cell(message, Tone.Warning));
}
