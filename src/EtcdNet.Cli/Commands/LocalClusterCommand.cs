using System.Net;
using EtcdNet.Cli.Client;
using EtcdNet.Cli.LocalCluster;
using EtcdNet.CommandClient;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Platform;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet local-cluster</c>.</summary>
internal static class LocalClusterCommand
{
    private const int MembersMax = 9;

    public static Command Definition { get; } = new("local-cluster", "", """
        Runs a cluster on this machine for development: each member is a process listening on 127.0.0.1.
        Prints how to connect, and reports members that exit. Ctrl+C or SIGTERM stops them all; the next start
        continues with the same data. While it runs, type status, stop 2, kill leader, start 2, restart 2, help or quit.
        Server flags after -- apply to every member, for example: etcdnet local-cluster -- --log-level debug
        Relative paths in them start at the cluster's directory. ETCD_* variables are not passed to the members.
        """,
    [
        Command.Flag("data-dir", FlagKind.Text, "local-cluster.etcdnet", "Directory for the data and logs of all members."),
        Command.Flag("members", FlagKind.UInt, "3", $"Number of members of a new cluster, at most {MembersMax}."),
        Command.Flag("replicas", FlagKind.UInt, "0",
            $"Number of replicas of a new cluster, at most {MembersMax}. They serve clients, but do not vote."),
        Command.Flag("port", FlagKind.UInt, "0", $"First port of a new cluster, which uses two per member (0: the first free ones from {LocalPorts.Usual} on)."),
    ], RunAsync)
    {
        TakesTrailingArguments = true,
    };

    private static async Task<int> RunAsync(CommandCall call)
    {
        int? count = call.Flags.IsGiven("members") ? InRange(call.Flags, "members", 1, MembersMax) : null;
        int? replicas = call.Flags.IsGiven("replicas") ? InRange(call.Flags, "replicas", 0, MembersMax) : null;
        int portMax = IPEndPoint.MaxPort - (2 * (MembersMax + (replicas ?? 0)));
        int? port = call.Flags.Text("port") == "0" ? null : InRange(call.Flags, "port", 1, portMax);
        if (call.Flags.Text("data-dir").Length == 0)
            throw new ConfigurationException("--data-dir is empty", exitCode: 2);
        FlagValues server = MemberFlags.Read(call.Words);
        bool hasConsole = OptionsReader.IsConsoleEnabled(server);
        var folder = new LocalClusterFolder(call.Flags.Text("data-dir"));
        IReadOnlyList<LocalMember> members = Open(folder, count, port, replicas);
        // The replicas would wait to join forever.
        if (server.IsGiven("max-learners") && members.Count(static member => member.IsReplica) is > 0 and var taken
            && server.Integer("max-learners") <= taken)
        {
            throw new ConfigurationException($"--max-learners must exceed the {taken} of --replicas", exitCode: 2);
        }
        using var signals = new ShutdownSignals();
        var run = new LocalClusterRun(folder.Path, members, Checks(members), call.Terminal)
        {
            ServerFlags = call.Words,
            HasConsole = hasConsole,
        };
        return await run.RunAsync(signals.Token).ConfigureAwait(false);
    }

    private static IReadOnlyList<LocalMember> Open(LocalClusterFolder folder, int? count, int? port, int? replicas)
    {
        try
        {
            return folder.Open(count, port, replicas);
        }
        catch (InvalidDataException error)
        {
            // The runner would attribute this error to the first argument, which is a server flag here.
            throw new IOException(error.Message, error);
        }
    }

    /// <summary>Returns a function that checks a member as <c>etcdnet health</c> does.</summary>
    private static Func<LocalMember, Task<bool>> Checks(IReadOnlyList<LocalMember> members)
    {
        var values = new FlagValues(HealthCommand.Definition.FlagsByName);
        values.Set(values.Find("endpoints")!, string.Join(',', members.Select(static member => member.ClientUrl)));
        ClientOptions options = new ClientReader(values, "").Read("command-timeout");
        var endpoints = members.Zip(options.Endpoints).ToDictionary(static pair => pair.First, static pair => pair.Second);
        var check = new HealthCheck(options, ClientTls.Load(options));
        return async member => (await check.OfAsync(endpoints[member]).ConfigureAwait(false)).Serves;
    }

    private static int InRange(FlagValues flags, string name, int min, int max) => flags.Text(name) is var text && GoValue.Integer(text) is var value && value >= min && value <= max
        ? (int)value : throw new ConfigurationException($"--{name} must be from {min} to {max}, not {text}", exitCode: 2);
}
