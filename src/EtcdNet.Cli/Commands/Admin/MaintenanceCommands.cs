using EtcdNet.Cli.Commands.Etcdctl;
using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Cli.Commands.Admin;

/// <summary>The commands for alarms, compaction and downgrades.</summary>
internal static class MaintenanceCommands
{
    public static IReadOnlyList<Command> All { get; } =
    [
        AdminCall.Define("alarm list", "", "Lists the active alarms.",
            static call => call.ReadAsync(EtcdMethods.Alarm, new AlarmRequest(), Describe)),
        AdminCall.Define("alarm disarm", "", "Clears all alarms.", DisarmAsync),
        AdminCall.Define("compaction", "REVISION", "Discards the history before a revision.", CompactAsync,
            Command.Switch("physical", "Wait until the member has removed the old revisions.")),
        Downgrade("validate", "VERSION", "Checks whether the cluster can be downgraded to a version, such as 3.5."),
        Downgrade("enable", "VERSION", "Lowers the cluster version, so that members of that version can join."),
        Downgrade("cancel", "", "Cancels a downgrade."),
    ];

    private static Command Downgrade(string action, string words, string help) =>
        AdminCall.Define($"downgrade {action}", words, help, call => call.WriteAsync(
            EtcdMethods.Downgrade,
            new DowngradeRequest
            {
                Action = Enum.Parse<DowngradeRequest.Types.DowngradeAction>(action, ignoreCase: true),
                Version = call[0],
            },
            response => [$"Downgrade {action} success, cluster version {response.Version}"]));

    private static IEnumerable<string> Describe(AlarmResponse response) => response.Alarms.Select(static alarm =>
        $"{(alarm.MemberID == 0 ? "" : $"memberID:{alarm.MemberID} ")}alarm:{$"{alarm.Alarm}".ToUpperInvariant()} ");

    private static async Task DisarmAsync(AdminCall call)
    {
        var active = await call.Client.ReadAsync(EtcdMethods.Alarm, new AlarmRequest()).ConfigureAwait(false);
        var cleared = new AlarmResponse();
        foreach (AlarmMember alarm in active.Alarms)
        {
            var request = new AlarmRequest
            {
                Action = AlarmRequest.Types.AlarmAction.Deactivate,
                MemberID = alarm.MemberID,
                Alarm = alarm.Alarm,
            };
            var response = await call.Client.WriteAsync(EtcdMethods.Alarm, request).ConfigureAwait(false);
            cleared.Alarms.Add(response.Alarms);
        }
        call.Print(cleared, Describe(cleared));
    }

    private static Task CompactAsync(AdminCall call)
    {
        long revision = KeyArguments.Number(call[0]) ?? throw call.Call.Wrong(
            $"REVISION must be an integer, not \"{call[0]}\"", EtcdctlErrors.NotANumber(call[0]), 1);
        var request = new CompactionRequest { Revision = revision, Physical = call.Flags.Bool("physical") };
        return call.WriteAsync(EtcdMethods.Compact, request, _ => [$"compacted revision {revision}"]);
    }
}
