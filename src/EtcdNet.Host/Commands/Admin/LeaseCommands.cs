using System.Diagnostics;
using EtcdNet.Hosting.Client;
using EtcdNet.Protocol.Etcdserverpb;

namespace EtcdNet.Host.Commands.Admin;

/// <summary><c>etcdnet lease</c>.</summary>
internal static class LeaseCommands
{
    private const double RetrySeconds = 0.5;
    private const double IntervalSecondsMax = 3600;

    public static IReadOnlyList<Command> All { get; } =
    [
        AdminCall.Define("lease list", "", "Lists the leases.", static call => call.ReadAsync<LeaseLeasesResponse>(
            "Lease/LeaseLeases", new LeaseLeasesRequest(), static list =>
                [$"found {list.Leases.Count} leases", .. list.Leases.Select(static lease => IdText(lease.ID))])),
        AdminCall.Define("lease grant", "SECONDS", "Creates a lease.",
            static call => call.WriteAsync<LeaseGrantResponse>(
                "Lease/LeaseGrant", new LeaseGrantRequest { TTL = KeyArguments.Number(call[0], "SECONDS") },
                static lease => [$"lease {IdText(lease.ID)} granted with TTL({lease.TTL}s)"])),
        AdminCall.Define("lease timetolive", "ID", "Shows the remaining time of a lease.", TimeToLiveAsync,
            Command.Switch("keys", "Also show the attached keys.")),
        AdminCall.Define("lease keep-alive", "ID", """
            Renews a lease until it is revoked or the command is interrupted.
            Fails if no renewal succeeds for a whole TTL.
            """, KeepAliveAsync, Command.Switch("once", "Renew the lease once and exit.")),
        AdminCall.Define("lease revoke", "ID", "Revokes a lease and deletes its keys.",
            static call => call.WriteAsync<LeaseRevokeResponse>(
                "Lease/LeaseRevoke", new LeaseRevokeRequest { ID = IdOf(call) },
                _ => [$"lease {IdText(IdOf(call))} revoked"])),
    ];

    private static Task TimeToLiveAsync(AdminCall call)
    {
        var request = new LeaseTimeToLiveRequest { ID = IdOf(call), Keys = call.Flags.Bool("keys") };
        return call.ReadAsync<LeaseTimeToLiveResponse>("Lease/LeaseTimeToLive", request, lease =>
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
        var request = new LeaseKeepAliveRequest { ID = IdOf(call) };
        string name = $"lease {IdText(request.ID)}";
        var sinceRenewal = new Stopwatch();
        for (long ttl = 0; ;)
        {
            double pause = RetrySeconds;
            try
            {
                // A member that stops responding must leave time to try another one.
                TimeSpan? timeout = ttl > 0 && call.Options.Endpoints.Count > 1
                    ? TimeSpan.FromSeconds(Math.Min(ttl / 3.0, IntervalSecondsMax))
                    : null;
                var lease = await call.Client
                    .ReadAsync<LeaseKeepAliveResponse>("Lease/LeaseKeepAlive", request, timeout).ConfigureAwait(false);
                if (lease.TTL <= 0)
                    break;
                sinceRenewal.Restart();
                (ttl, pause) = (lease.TTL, Math.Min(lease.TTL / 3.0, IntervalSecondsMax));
                call.Print(lease, [$"{name} keepalived with TTL({ttl})"]);
                if (call.Flags.Bool("once") || new KeyPrinter(call.Call).IsClosed)
                    return;
            }
            catch (ClientCallException error) when (sinceRenewal.Elapsed.TotalSeconds < ttl)
            {
                call.Call.Terminal.ErrorStream.WriteLine($"Warning: {error.Message}");
            }
            await Task.Delay(TimeSpan.FromSeconds(pause)).ConfigureAwait(false);
        }
        if (call.Flags.Bool("once"))
            throw new IOException("etcdserver: requested lease not found");
        if (!ClientCommand.WantsJson(call.Call))
            call.PrintLine($"{name} expired or revoked.");
    }

    private static long IdOf(AdminCall call) => KeyArguments.Lease(call[0], "ID");

    private static string IdText(long id) => id < 0 ? $"-{unchecked(-id):x15}" : $"{id:x16}";
}
