using EtcdNet.Cli.Commands.Etcdctl;
using EtcdNet.Client;
using EtcdNet.Protocol.Etcdserverpb;
using Grpc.Core;

namespace EtcdNet.Cli.Commands.Admin;

/// <summary><c>etcdnet lease</c>.</summary>
internal static class LeaseCommands
{
    public static IReadOnlyList<Command> All { get; } =
    [
        AdminCall.Define("lease list", "", "Lists the leases.", static call => call.ReadAsync(
            EtcdMethods.LeaseLeases, new LeaseLeasesRequest(), static list =>
                [$"found {list.Leases.Count} leases", .. list.Leases.Select(static lease => IdText(lease.ID))])),
        AdminCall.Define("lease grant", "SECONDS", "Creates a lease.",
            static call => call.WriteAsync(
                EtcdMethods.LeaseGrant, new LeaseGrantRequest { TTL = TtlOf(call) },
                static lease => [$"lease {IdText(lease.ID)} granted with TTL({lease.TTL}s)"])),
        AdminCall.Define("lease timetolive", "ID", "Shows the remaining time of a lease.", TimeToLiveAsync,
            Command.Switch("keys", "Also show the attached keys.")),
        AdminCall.Define("lease keep-alive", "ID", """
            Renews a lease until it is revoked or the command is interrupted.
            Fails if no renewal succeeds for a whole TTL.
            """, KeepAliveAsync, Command.Switch("once", "Renew the lease once and exit.")),
        AdminCall.Define("lease revoke", "ID", "Revokes a lease and deletes its keys.",
            static call => call.WriteAsync(
                EtcdMethods.LeaseRevoke, new LeaseRevokeRequest { ID = IdOf(call) },
                _ => [$"lease {IdText(IdOf(call))} revoked"])),
    ];

    private static Task TimeToLiveAsync(AdminCall call)
    {
        var request = new LeaseTimeToLiveRequest { ID = IdOf(call), Keys = call.Flags.Bool("keys") };
        return call.ReadAsync(EtcdMethods.LeaseTimeToLive, request, lease =>
        {
            string keys = string.Join(' ', lease.Keys.Select(AdminCall.TextOf));
            string state = lease is { GrantedTTL: 0, TTL: -1 }
                ? "already expired"
                : $"granted with TTL({lease.GrantedTTL}s), remaining({lease.TTL}s)"
                    + (request.Keys ? $", attached keys([{keys}])" : "");
            return [$"lease {IdText(lease.ID)} {state}"];
        });
    }

    private static async Task KeepAliveAsync(AdminCall call)
    {
        var keeper = new LeaseKeeper(call.Client, IdOf(call));
        string name = $"lease {IdText(IdOf(call))}";
        bool isOnce = call.Flags.Bool("once");
        if (!await keeper.RunAsync(Renewed, Failed, CancellationToken.None).ConfigureAwait(false))
            return;
        if (isOnce)
            throw new ClientCallException(StatusCode.NotFound, "etcdserver: requested lease not found");
        if (call.Call.Dialect.IsSimple(call.Flags.Text("write-out")))
            call.PrintLine($"{name} expired or revoked.");

        bool Renewed(LeaseKeepAliveResponse lease)
        {
            call.Print(lease, [$"{name} keepalived with TTL({lease.TTL})"]);
            return !isOnce && !call.Call.Terminal.IsOutputClosed;
        }

        bool Failed(ClientCallException error)
        {
            bool continues = keeper.Remaining > TimeSpan.Zero;
            if (continues)
                call.Call.Warn(error.Message);
            return continues;
        }
    }

    private static long TtlOf(AdminCall call) => KeyArguments.Number(call[0]) ?? throw call.Call.Wrong(
        $"SECONDS must be an integer, not \"{call[0]}\"", $"bad TTL ({EtcdctlErrors.NotANumber(call[0])})");

    private static long IdOf(AdminCall call) => KeyArguments.Lease(call.Call, call[0], "ID");

    private static string IdText(long id) => id < 0 ? $"-{unchecked(-id):x15}" : $"{id:x16}";
}
