using System.Net;
using System.Security.Cryptography;
using EtcdNet.Cli.Setup;
using EtcdNet.Cli.Terminal;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Runtime;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet init</c> and <c>etcdnet cert</c>.</summary>
internal static partial class SetupCommands
{
    private const string OutdatedAdvice = "If this directory is outdated, set --output to the current one";

    private static readonly Flag s_output =
        Command.Flag("output", FlagKind.Text, "cluster", "Directory with the CAs and a folder per member and client.");

    private static readonly Flag s_days =
        Command.Flag("days", FlagKind.UInt, "365", "Lifetime of the certificates of members and clients.");

    public static IReadOnlyList<Command> All { get; } =
    [
        Define("init", "NAME=HOST...", """
            Writes the certificates and configuration files of a new cluster with mutual TLS.
            HOST is an IP address or a DNS name. NAME=HOST,OTHER adds further hosts to the member's certificates.
            The command overwrites nothing, contacts no host, and prints the remaining steps.
            """, Init, s_days,
            Command.Flag("arbiter", FlagKind.List, "",
                "Comma-separated members that vote, but lead only when they must and get no clients."),
            Command.Flag("install-dir", FlagKind.Text, "",
                "Directory that will hold the member's folder on each host. If empty: the Debian package's paths."),
            Command.Flag("client-port", FlagKind.UInt, "2379", "Client port of all members."),
            Command.Flag("peer-port", FlagKind.UInt, "2380", "Peer port of all members."))
            with { RejectsRepeatedLists = true },
        Define("cert client", "NAME", "Issues a certificate and a browser bundle for a user.", AddClient, s_days),
        Define("cert member", "NAME=HOST",
            "Writes the certificates and the configuration file of a new or revoked member.", AddMember, s_days,
            Command.Flag("role", FlagKind.Choice, "member",
                "member, replica or arbiter. A revoked member keeps its role unless this is set.")
                with { Choices = ["member", "replica", "arbiter"] }),
        Define("cert move", "NAME=HOST",
            "Changes the hosts in a member's certificates and configuration file.", Move, s_days),
        Define("cert sync", "", """
            Writes the list of members to each member's configuration file and to the targets of Prometheus.
            The list has the members whose folders are not revoked. Run it after you have added or removed a member.
            The voters' list omits the replicas, because a restore makes every listed member a voter.
            """, Sync),
        Define("cert renew", "[NAME...]", "Renews the certificates of some or all members and clients.", Renew, s_days),
        Define("cert revoke", "NAME", "Revokes all certificates of a member or client.", Revoke),
        new("cert rotate", "trust|reissue|drop|verify", """
            Replaces the CAs without downtime, also if their keys are lost.
            Run the steps in order, and copy the changed files to all members and clients after each:
              trust     creates new CAs and adds them to the trusted ones
              reissue   signs all certificates that are not revoked with the new CAs
              drop      removes the old CAs from the trusted ones
              verify    confirms that no member trusts the old CAs
            Every step can be repeated, and first checks that the running members have the previous step's files.
            """,
            [
                s_output, s_days,
                Command.Flag("unchecked", FlagKind.List, "", "Comma-separated members whose files are not checked."),
            ], RotateAsync),
        new("cert token", "", "Prints a random token for --etcdnet-join-token-file.", [], PrintToken),
        new("cert jwt", "NAME", "Writes the ES256 key pair NAME.key and NAME.pub for --auth-token.", [], WriteJwtKeys),
    ];

    private static Command Define(
        string name, string words, string help, Action<CommandCall, ClusterFolder> run, params Flag[] flags) =>
        new(name, words, help, [s_output, .. flags], call =>
        {
            ClusterFolder folder = Open(call, found => name == "init" || found.Exists);
            // The records in ca may be from a backup that is older than the members' lists.
            if (name != "init")
                KeepRevocations(call, folder, folder.Members.Select(member => folder.OfMember(member)));
            run(call, folder);
            return Task.FromResult(0);
        });

    private static ClusterFolder Open(CommandCall call, Func<ClusterFolder, bool> isUsable)
    {
        string root = call.Flags.Text(s_output.Name);
        if (root.Length == 0)
            throw CommandArguments.Wrong("--output must not be empty");
        var folder = new ClusterFolder(root, WallClock.Now());
        return isUsable(folder) ? folder : throw new IOException(
            $"{Path.GetFullPath(root)} {(Directory.Exists(root) ? "has no CA" : "does not exist")}; set --output to "
            + $"the directory that 'etcdnet init' wrote. If that is lost, see {ClusterFolder.RecoveryPage}");
    }

    private static void Init(CommandCall call, ClusterFolder folder)
    {
        MemberAddress[] members = ReadMembers(call);
        if (members.Length % 2 == 0)
            throw CommandArguments.Wrong("name an odd number of members; an even number tolerates no more failures");
        if (members.DistinctBy(static member => member.Hosts[0]).Count() < members.Length)
            throw CommandArguments.Wrong("each member needs its own host, such as 127.0.0.1 and 127.0.0.2");
        string install = Path.TrimEndingDirectorySeparator(call.Flags.Text("install-dir"));
        var plan = new ClusterPlan(
            members, UpTo(call, "client-port", IPEndPoint.MaxPort), UpTo(call, "peer-port", IPEndPoint.MaxPort),
            install.Length == 0 ? null : Path.IsPathRooted(install) ? install : Path.GetFullPath(install))
        {
            Arbiters = ReadArbiters(call, members),
        };
        if (plan.ClientPort == plan.PeerPort)
            throw CommandArguments.Wrong("--client-port and --peer-port must differ");
        int days = Days(call);
        folder.Create(plan);
        KeepRevocations(call, folder, members.Select(member => plan.PathOf(member, "")).Distinct());
        foreach (MemberAddress member in members)
        {
            folder.AddMember(member, days);
            PrivateFile.Write(folder.OfMember(member.Name, "etcdnet.yml"), plan.ConfigurationOf(member));
        }
        folder.AddClient("root", days);
        folder.AddClient(ScrapeFiles.Client, days);
        ScrapeFiles.Write(folder);
        Print(call, $"""
            Wrote {call.Flags.Text(s_output.Name)}. Keep it private and back it up, because it has the keys of the CAs.

            1. Start the members. The cluster begins about ten seconds after the last one has started.
            {string.Join('\n', members.Select(member => StartSteps(plan, folder, member)))}

            2. Enable authentication. The password is for the web console.
                . {NextStep.Quote(folder.OfClient("root", "client.env"))}
                etcdnet status
                etcdnet user add root
                etcdnet auth enable

            3. For the web console at {plan.Endpoints[0]}, import ca.crt and client.p12 into your browser.
               They are in {folder.OfClient("root")}, with the bundle's password in client.p12.password.

            4. Before {WallClock.Now().AddDays(days):yyyy-MM-dd}, renew the certificates.
                etcdnet cert renew --output {NextStep.Quote(call.Flags.Text(s_output.Name))}

            {folder.OfClient(ScrapeFiles.Client)} has a certificate and a configuration for Prometheus.
            """);
    }

    /// <summary>New lists will overwrite those in the directories, which must not undo a revocation.</summary>
    private static void KeepRevocations(CommandCall call, ClusterFolder folder, IEnumerable<string> directories)
    {
        foreach (string installed in directories)
        {
            try
            {
                folder.ClientCa.ImportRevocations(installed);
                folder.PeerCa.ImportRevocations(installed);
            }
            catch (IOException error)
            {
                Warn(call, $"new revocation lists may lack the entries of an unreadable one: {error.Message}");
            }
        }
    }

    private static string StartSteps(ClusterPlan plan, ClusterFolder folder, MemberAddress member)
    {
        string source = folder.OfMember(member.Name), place = $"# on {member.Hosts[0]}";
        return plan.InstallDirectory is null
            ? $"""
                scp -r {NextStep.Quote(source)} {NextStep.Quote(member.UrlHost + ":")}
                sudo install -o etcdnet -m 600 {member.Name}/* /etc/etcdnet/ && rm {member.Name}/*.key    {place}
                sudo systemctl restart --no-block etcdnet    {place}
            """
            : $"""
               On {member.Hosts[0]}, with the folder {source} in {plan.InstallDirectory}:
                etcdnet --config-file {NextStep.Quote(plan.PathOf(member, "etcdnet.yml"))}
            """;
    }

    private static void AddClient(CommandCall call, ClusterFolder folder)
    {
        string name = call.Words[0];
        folder.AddClient(name == ScrapeFiles.Client ? name : MemberAddress.CheckName(name), Days(call));
        if (name == ScrapeFiles.Client)
        {
            UpdateTargets(call, folder);
            Print(call, $"Wrote {folder.OfClient(name)}, with a configuration for Prometheus. It needs no user.");
            return;
        }
        Print(call, $"""
            Wrote {folder.OfClient(name)}. The certificate has the roles of the user {name}, or full access while
            authentication is disabled. If the user does not exist, run: etcdnet user add {name} --no-password
            """);
    }

    private static void AddMember(CommandCall call, ClusterFolder folder)
    {
        MemberAddress member = ReadMembers(call)[0];
        folder.AddMember(member, Days(call));
        Print(call, $"Wrote the certificates and keys in {folder.OfMember(member.Name)}.");
        try
        {
            MemberConfiguration? kept = folder.ConfigurationOf(member.Name);
            string role = call.Flags.IsGiven("role") ? call.Flags.Text("role") : kept?.Role ?? "member";
            // Members with an outdated join list could find only each other, and start a second cluster.
            if (kept?.Role == role && kept.For(member).PeerUrls == kept.PeerUrls
                && (!kept.HasJoin || kept.JoinsAll(folder.OthersOf(member.Name))))
            {
                Print(call, kept.HasJoin ? "Its etcdnet.yml is unchanged." : """
                    Its etcdnet.yml is unchanged. If the member joins again without its data, set initial-cluster and
                    initial-cluster-state there to the values from 'etcdnet member add'.
                    """);
                return;
            }
            string members = folder.WriteJoiningConfiguration(member, role);
            Print(call, $"Wrote its etcdnet.yml, with initial-cluster: {members}\n");
            foreach ((int index, string step) in JoinSteps(call, folder, member).Index())
                Print(call, $"{index + 1}. {step}");
        }
        catch (Exception error) when (error is ConfigurationException or FileNotFoundException)
        {
            // Some operators keep their configuration elsewhere, and use this folder only for certificates.
            Warn(call, $"write the member's configuration file yourself: {error.Message}");
        }
    }

    private static IEnumerable<string> JoinSteps(CommandCall call, ClusterFolder folder, MemberAddress member)
    {
        string[] raised = [.. folder.MakeRoomForReplicas().Except([member.Name])];
        MemberConfiguration own = folder.RequireConfiguration(member.Name);
        if (raised.Length > 0)
        {
            yield return $"max-learners is now {own.MaxLearners}, to leave room for the replacement of a voter. Copy "
                + $"the etcdnet.yml of {string.Join(", ", raised)}\n   to their hosts, and restart them one at a time.";
        }
        if (!own.HasJoin)
        {
            yield return "Register the member. If this prints other members, correct initial-cluster.\n"
                + $"    etcdnet member add {member.Name} --learner --peer-urls {NextStep.Quote(own.PeerUrls)}";
        }
        yield return $"Install the folder on {member.Hosts[0]} as for the other members, and start the member."
            + (own.HasJoin ? " It joins by itself." : "");
        string sync = $"\n    etcdnet cert sync --output {NextStep.Quote(call.Flags.Text(s_output.Name))}";
        if (own.IsReplica)
        {
            yield return "Add it to the targets of Prometheus. Do not promote it: a replica stays a learner." + sync;
            yield return $"Give the endpoint {own.ClientUrl} to the clients that should use the replica.";
            yield break;
        }
        if (!own.HasJoin)
            yield return $"Run 'etcdnet member promote' with the ID from step {(raised.Length > 0 ? 2 : 1)}.";
        yield return
            "Update the other members' lists, because a restore reads them, and copy their etcdnet.yml." + sync;
        if (own.Role != "arbiter")
            yield return "Add the member's client URL to ca/endpoints in this folder, and to each client.env.";
    }

    private static void Move(CommandCall call, ClusterFolder folder)
    {
        MemberAddress member = ReadMembers(call)[0];
        MemberConfiguration moved = folder.Move(member, Days(call));
        string clients =
            moved.Role == "arbiter" ? "Clients need no change" : $"Give the clients the endpoint {moved.ClientUrl}";
        Print(call, $"""
            Updated {folder.OfMember(member.Name)} for {string.Join(", ", member.Hosts)}.
            If the member keeps its address, only copy the *.crt files to it. Otherwise:

            1. Register the address.
                etcdnet member update {member.Name} --peer-urls {NextStep.Quote(moved.PeerUrls)}
            2. Install the folder on {member.Hosts[0]}, and restart the member there with its data.
            3. Copy each other member's etcdnet.yml to its host. Its initial-cluster now has the new address, which a
               restore needs. They need no restart.
            4. {clients}.
            """);
        if (UpdateTargets(call, folder))
            Print(call, $"5. Copy {ScrapeFiles.TargetsOf(folder)} to Prometheus.");
    }

    private static void Sync(CommandCall call, ClusterFolder folder)
    {
        Print(call, $"""
            Set initial-cluster: {folder.WriteInitialCluster()}
            This must match the voters in 'etcdnet member list'. If one was removed, revoke it and repeat this command.
            Copy each member's etcdnet.yml to its host, because a restore reads it. Members need no restart.
            """);
        if (UpdateTargets(call, folder))
            Print(call, $"Copy {ScrapeFiles.TargetsOf(folder)} to Prometheus.");
    }

    /// <summary>Updates the files for Prometheus if it has a folder, and returns whether it did.</summary>
    private static bool UpdateTargets(CommandCall call, ClusterFolder folder)
    {
        if (!folder.Clients.Contains(ScrapeFiles.Client))
            return false;
        try
        {
            ScrapeFiles.Write(folder);
            return true;
        }
        catch (Exception error) when (error is ConfigurationException or FileNotFoundException)
        {
            Warn(call, $"list the members in {ScrapeFiles.TargetsOf(folder)} yourself: {error.Message}");
            return false;
        }
    }

    private static void Renew(CommandCall call, ClusterFolder folder)
    {
        string[] known = [.. folder.Members, .. folder.Clients];
        if (call.Words.Except(known).FirstOrDefault() is { } unknown)
        {
            throw new IOException(
                $"\"{unknown}\" has no folder; the names are: {string.Join(", ", known)}. {OutdatedAdvice}");
        }
        if (known.Length == 0)
            throw new IOException("there is no folder of a member or client to renew");
        int days = Days(call);
        var pending = new Queue<string>(call.Words.Count > 0 ? call.Words : known);
        try
        {
            for (; pending.TryPeek(out string? name); pending.Dequeue())
            {
                if (folder.Renew(name, days) is { } end)
                    Print(call, $"Renewed {name} until {end:yyyy-MM-dd}.");
                else if (call.Words.Count > 0)
                    throw new IOException($"{name} is revoked; replace it with 'etcdnet cert member' or 'cert client'");
                else
                    Print(call, $"Skipped {name}, which is revoked.");
            }
        }
        catch (Exception error) when (pending.Count > 1 && CommandRunner.IsExpected(error))
        {
            throw new IOException(
                $"{error.Message}\nNot renewed: {string.Join(", ", pending)}. Correct the error and repeat the command",
                error);
        }
        Print(call, "Copy the *.crt files to their members and clients, and import client.p12 again. "
            + "Members need no restart.");
    }

    private static void Revoke(CommandCall call, ClusterFolder folder)
    {
        if (folder.Revoke(call.Words[0], call.Terminal.Error) == 0)
        {
            throw new IOException($"no certificate was issued to \"{call.Words[0]}\". {OutdatedAdvice}. If that is "
                + "lost, a rotation invalidates unrecorded certificates; see 'etcdnet cert rotate --help'");
        }
        Print(call, $"""
            Added the certificates of {call.Words[0]} to the *.crl files in the members' folders. A member rejects them
            once you have copied those files to it, and closes their open connections.
            """);
    }

    private static Task<int> WriteJwtKeys(CommandCall call)
    {
        string name = call.Words[0];
        if (Array.Find([name + ".key", name + ".pub"], Path.Exists) is { } path)
            throw new IOException($"{path} already exists and is not overwritten");
        using ECDsa key = CertificateAuthority.CreateKey(name);
        PrivateFile.Write(name + ".pub", key.ExportSubjectPublicKeyInfoPem());
        Print(call, $"Wrote {name}.key and {name}.pub.");
        return Task.FromResult(0);
    }

    private static Task<int> PrintToken(CommandCall call)
    {
        Print(call, RandomNumberGenerator.GetHexString(64, lowercase: true));
        return Task.FromResult(0);
    }

    private static MemberAddress[] ReadMembers(CommandCall call)
    {
        MemberAddress[] members = [.. call.Words.Select(MemberAddress.Parse)];
        var names = new HashSet<string>(ClusterFolder.ReservedNames, StringComparer.OrdinalIgnoreCase);
        return Array.Find(members, member => !names.Add(member.Name)) is { } taken
            ? throw CommandArguments.Wrong($"the member name \"{taken.Name}\" is repeated or reserved")
            : members;
    }

    private static string[] ReadArbiters(CommandCall call, MemberAddress[] members)
    {
        string[] arbiters = [.. call.Flags.List("arbiter").Distinct()], names = [.. members.Select(static m => m.Name)];
        if (arbiters.Except(names).FirstOrDefault() is { } unknown)
            throw CommandArguments.Wrong($"--arbiter: \"{unknown}\" is not one of {string.Join(", ", names)}");
        return arbiters.Length * 2 < members.Length ? arbiters : throw CommandArguments.Wrong(
            "--arbiter must name fewer than half of the members, as in: a=HOST b=HOST c=HOST --arbiter c");
    }

    private static int Days(CommandCall call) => UpTo(call, s_days.Name, CertificateAuthority.DaysMax);

    private static int UpTo(CommandCall call, string flag, int max) =>
        call.Flags.Integer(flag) is > 0 and var value && value <= max
            ? (int)value
            : throw CommandArguments.Wrong($"--{flag} must be between 1 and {max}");

    private static void Warn(CommandCall call, string text) => call.Terminal.ErrorStream.WriteLine($"Warning: {text}");

    private static void Print(CommandCall call, string text)
    {
        foreach (string line in text.Split('\n'))
            call.Terminal.OutputStream.WriteDataLine(line);
    }
}
