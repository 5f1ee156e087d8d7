using EtcdNet.Cli.Terminal;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Core.Logging;
using EtcdNet.Observability;
using EtcdNet.Operations.Backups;
using EtcdNet.Operations.Migration;
using EtcdNet.Storage.Progress;
using Serilog;
using Serilog.Events;

namespace EtcdNet.Cli.Commands;

/// <summary><c>etcdnet snapshot restore</c>, with the flags of <c>etcdutl snapshot restore</c>.</summary>
internal static class RestoreCommand
{
    public static Command Definition { get; } = new("snapshot restore", "[FILE]", """
        Restores a snapshot file to the data directory of a member of a new cluster.
        For a cluster of several members, run it once per member with the same file, --initial-cluster and --initial-cluster-token, and with the name and peer URLs
        of that member. Then start them with the same --data-dir and --name.
        With --config-file, all of these come from the member's configuration, and FILE defaults to its backups.
        Otherwise, without --data-dir or --initial-cluster, the directories or the cluster are taken from the server's
        ETCD_* variables, such as those of its container.
        The revision is increased, so that clients notice the lost writes. The etcdutl and etcdctl links keep it.
        Never restore a single member of a running cluster; remove it and add it again instead.
        FILE may be compressed with gzip or zip; - reads standard input.
        FILE may also be a directory or s3://BUCKET/PREFIX with scheduled backups. The command then selects the files
        for --to-revision, --to-time or the latest state, and prints the flags to use for the other members.
        """,
    [
        MemberSettings.Flag,
        Command.Flag("data-dir", FlagKind.Text, "",
            "Data directory to create; must not hold a member. Defaults to that of a server with the same --name."),
        Command.Flag("wal-dir", FlagKind.Text, "", "Separate directory for the write-ahead log; must not hold one."),
        Command.Flag("name", FlagKind.Text, "default", "Name of this member."),
        Command.Flag("initial-cluster", FlagKind.Text, "default=http://localhost:2380", "Initial cluster configuration: comma-separated name=URL pairs."),
        Command.Flag("initial-cluster-token", FlagKind.Text, "etcd-cluster", "Token mixed into the cluster and member IDs, to keep clusters apart."),
        Command.Flag("initial-advertise-peer-urls", FlagKind.Urls, "http://localhost:2380", "Peer URLs advertised to the other members."),
        Command.Flag("skip-hash-check", FlagKind.Bool, "false", "Skip the SHA-256 check; needed for a database copied from an etcd data directory (member/snap/db)."),
        Command.Flag("to-revision", FlagKind.UInt, "0", "Replay the log files beside the backup (*.log, from --backup-log) up to this revision."),
        Command.Switch("expect-latest",
            "With --to-index: fail if the backups have later writes. A restore of the latest state prints this flag."),
        .. LocationRestore.Flags,
        RestoreBump.Flag,
        RestoreBump.CompactedFlag,
        Command.Flag("write-out", FlagKind.Choice, "simple", "Has no effect, as in etcdutl.")
            with { Choices = ["simple", "table", "json", "fields", "protobuf"] },
    ], MemberSettings.NamingKeys(Run));

    private static async Task<int> Run(CommandCall call)
    {
        MemberSettings? settings = MemberSettings.Read(call);
        call = call with { Words = [BackupLocation.Argument(call, "snapshot restore needs FILE")] };
        RestoreTarget? target = LocationRestore.ReadTarget(call.Flags, call.Words[0]);
        RestoreBump bump = RestoreBump.Read(call);
        bump.CheckCompacted(call);
        var progress = new ProgressMeter();
        using var display = new ProgressDisplay(call.Terminal.ErrorStream, progress, TimeProvider.System);
        using var serverLog = ServerLog.ToWriter(display.CreateLineWriter(), LogEventLevel.Information);
        bool hasClusterFlag = call.Flags.IsGiven("initial-cluster");
        if (settings is null)
            RestoreDefaults.Apply(call.Flags, call.Terminal.Environment, serverLog.Logger);
        else
            RestoreDefaults.Apply(call.Flags, settings, serverLog.Logger);
        RestorePlan plan = await ReadAsync(call.Words[0], call.Flags, serverLog.Logger).ConfigureAwait(false);
        ILogger log = serverLog.Logger.ForContext(typeof(SnapshotRestore)).With(("path", plan.File), ("data-dir", plan.DataDirectory), ("wal-dir", plan.LogDirectory ?? ""));
        log.Information("restoring snapshot");
        using IBackupTarget? location = target is null ? null : BackupLocation.Open(call, call.Words[0], log);
        IReadOnlyList<BackupHistory> histories = BackupHistory.In(
            location is null ? Beside(plan.File) : await location.ListAsync(default).ConfigureAwait(false));
        List<BackupHistory> configured = bump.IsOff && target is null
            ? []
            : await ConfiguredBackups.ListAsync(call, location?.Location, log).ConfigureAwait(false);
        target?.RejectOutdated(histories, configured);
        var revisions = new RevisionBump([.. histories, .. configured]);
        plan = bump.ApplyTo(plan, revisions, isFile: location is null) with { Progress = progress };
        RestoredState? state =
            location is null ? null : DestinationRestore.Run(plan, location, histories, target!, log);
        RestoredMember member = state?.Member ?? SnapshotRestore.Run(plan);
        progress.End();
        if (settings is not null)
            FileOwnership.Assign(plan.DataDirectory, plan.LogDirectory, call.Terminal.Error);
        log.With(("cluster-id", $"{member.ClusterId:x}"), ("local-member-id", $"{member.MemberId:x}"), ("revision", member.Revision)).Information("restored snapshot");
        var warnings = new RestoreWarnings(call, log);
        if (state is not null)
        {
            LocationRestore.Report(call.Terminal.Output, target!, state, histories);
            warnings.OfOtherBackups(state);
        }
        else if (call.Dialect.Advises)
        {
            Report(call.Terminal.Output, plan, member);
        }
        // With automatic joining, one member is restored alone and the others join it.
        if (plan.Cluster.Count > 1 || settings?.HasJoin != true || !hasClusterFlag)
            warnings.OfOtherMembers(plan, member, ClusterSetting(call, hasClusterFlag ? null : settings));
        bump.WarnOfReuse(call.Terminal.Error, member, revisions);
        NextStep.Write(call.Terminal.ErrorStream, Advice(plan, state is null ? "file" : "state", settings));
        return 0;
    }

    private static void Report(TextWriter output, RestorePlan plan, RestoredMember member)
    {
        RestoreBump.Report(output, member);
        if (member.Bump > 0 && plan.Cluster.Count > 1)
        {
            output.WriteLine("Members that etcdutl or EtcdNet 0.4.0 restores need: "
                + $"--bump-revision {member.Bump} --mark-compacted");
        }
    }

    private static string ClusterSetting(CommandCall call, MemberSettings? settings) =>
        call.Flags.Origin("initial-cluster") switch
        {
            _ when settings is not null => $"initial-cluster in {settings.File}",
            { Source: ValueSource.File } file => $"initial-cluster in {file.Name}",
            { Source: ValueSource.Variable } variable => variable.Name,
            _ => "--initial-cluster",
        };

    /// <summary>Lists the files beside a scheduled backup. They are only evidence, so errors are ignored.</summary>
    private static string[] Beside(string file)
    {
        if (BackupName.Parse(Path.GetFileName(file)) is null)
            return [];
        try
        {
            string directory = Path.GetDirectoryName(Path.GetFullPath(file))!;
            return Array.ConvertAll(Directory.GetFiles(directory), static path => Path.GetFileName(path));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }

    private static string Advice(RestorePlan plan, string source, MemberSettings? settings)
    {
        string others = plan.Cluster.Count > 1 ? $"restore the same {source} for every other member, then " : "";
        if (settings?.IsDataDirectory(plan.DataDirectory) == true)
            return $"{others}start this member as usual, with {settings.File}";
        string wal = plan.LogDirectory is { } directory ? $" --wal-dir {NextStep.Quote(directory)}" : "";
        return $"{others}start this member, adding its URL flags: "
            + $"etcdnet --name {NextStep.Quote(plan.Name)} --data-dir {NextStep.Quote(plan.DataDirectory)}{wal}";
    }

    private static async Task<RestorePlan> ReadAsync(string file, FlagValues flags, ILogger log)
    {
        StrayValidator.CheckFlags(flags, OptionsReader.DataDirectory(flags), log);
        InitialCluster cluster = InitialCluster.Parse(flags.Text("initial-cluster"));
        await cluster.VerifyBootstrapAsync(flags.Text("name"), flags.Urls("initial-advertise-peer-urls"), new PeerUrlComparison(log), CancellationToken.None).ConfigureAwait(false);
        return new RestorePlan
        {
            File = file,
            DataDirectory = flags.Text("data-dir") is { Length: > 0 } data
                ? data
                : DefaultDataDirectory.Choose(flags.Text("name")),
            LogDirectory = flags.Text("wal-dir") is { Length: > 0 } directory ? directory : null,
            Name = flags.Text("name"),
            Cluster = cluster.Members.ToDictionary(static member => member.Key, static member => (IReadOnlyList<string>)[.. member.Value.Select(static url => url.Text)]),
            ClusterToken = flags.Text("initial-cluster-token"),
            SkipHashCheck = flags.Bool("skip-hash-check"),
            ToRevision = flags.Integer("to-revision"),
        };
    }
}
