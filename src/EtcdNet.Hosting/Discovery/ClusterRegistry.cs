using System.Globalization;
using EtcdNet.Core.Logging;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Mvccpb;
using Google.Protobuf;
using Serilog;

namespace EtcdNet.Hosting.Discovery;

/// <summary>
/// Registers one member with the discovery service and waits for the others. It uses the keys and ordering of etcd 3.6,
/// so all participants compute the same list. Every attempt to register or wait starts by reading the current
/// registrations, so it can be retried after any interruption.
/// </summary>
/// <param name="keys">The keys of the new cluster.</param>
/// <param name="self">This member as <c>name=URL,…</c>.</param>
/// <param name="log">The logger.</param>
internal sealed class ClusterRegistry(RegistryKeys keys, string self, ILogger log)
{
    private readonly HashSet<(string Key, string Value)> _seen = [];
    private long? _registeredAt;

    /// <summary>The number of successful reads. The caller resets its backoff when this increases.</summary>
    public int Reads { get; private set; }

    /// <summary>
    /// Waits without a timeout until the cluster is complete. Returns the initial members in registration order.
    /// </summary>
    /// <exception cref="DiscoveryException">This member cannot be an initial member.</exception>
    public async Task<IReadOnlyList<Registration>> JoinAsync(DiscoveryClient client, CancellationToken cancellation)
    {
        while (true)
        {
            // Authenticate on every iteration, because a token can expire during the wait.
            await client.AuthenticateAsync(cancellation).ConfigureAwait(false);
            RegistryState state = await ReadAsync(client, cancellation).ConfigureAwait(false);
            Reads++;
            Check(state);
            if (_registeredAt is null)
            {
                await RegisterAsync(client, state, cancellation).ConfigureAwait(false);
                continue;
            }
            log.With(("cluster-size", state.Size), ("found-peers", state.Registrations.Count))
                .Information(state.IsComplete ? "found all needed peers from discovery service" : "waiting for peers from discovery service");
            if (state.IsComplete)
                return [.. state.InitialMembers];
            var change = new WatchCreateRequest { Key = ByteString.CopyFromUtf8(keys.Members), RangeEnd = keys.MembersEnd, StartRevision = state.Revision + 1 };
            await client.WaitForChangeAsync(change, cancellation).ConfigureAwait(false);
        }
    }

    private async Task<RegistryState> ReadAsync(DiscoveryClient client, CancellationToken cancellation)
    {
        RangeResponse size = await client.RangeAsync(new RangeRequest { Key = ByteString.CopyFromUtf8(keys.Size) }, cancellation).ConfigureAwait(false);
        if (size.Kvs.Count == 0)
            throw new DiscoveryException(
                "discovery: size key not found: store the number of members at the discovery service first "
                + $"(etcdctl put {RegistryKeys.Shown.Size} 3), and check --discovery-token");
        string text = size.Kvs[0].Value.ToStringUtf8();
        if (!int.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out int members) || members <= 0)
            throw new DiscoveryException(
                $"discovery: size key is bad: {RegistryKeys.Shown.Size} must hold the number of members, "
                + $"not \"{text}\"");
        RangeResponse found = await client.RangeAsync(
            new RangeRequest { Key = ByteString.CopyFromUtf8(keys.Members), RangeEnd = keys.MembersEnd }, cancellation).ConfigureAwait(false);
        Registration[] registrations = [.. found.Kvs.Select(static pair => Read(pair)).Where(Accept)
            .OrderBy(static member => member.CreateRevision).ThenBy(static member => member.Key, StringComparer.Ordinal)];
        return new RegistryState(members, registrations, found.Header.Revision);
    }

    private static Registration Read(KeyValue pair) =>
        new(pair.Key.ToStringUtf8().Trim(), pair.Value.ToStringUtf8().Trim(), pair.CreateRevision, pair.ModRevision);

    private bool Accept(Registration member)
    {
        bool valid = member.Value.Contains('=', StringComparison.Ordinal);
        if (!_seen.Add((member.Key, member.Value)))
            return valid;
        ILogger line = log.With(("member-info", member.ToString()));
        if (valid)
            line.Information("found peer from discovery service");
        else
            line.Warning("invalid peer info returned from discovery service");
        return valid;
    }

    private void Check(RegistryState state)
    {
        Registration? own = state.Registrations.FirstOrDefault(member => member.Key == keys.Self);
        Registration[] initialMembers = [.. state.InitialMembers];
        if (own is null ? state.IsComplete : !initialMembers.Contains(own))
            throw new DiscoveryException($"discovery: cluster is full: size {state.Size}, members {string.Join(", ", initialMembers.Select(static member => member.ToString()))}; use a new token for another cluster");
        if (own is null)
            _registeredAt = null;
        else if (_registeredAt is not null && own.ModRevision != _registeredAt)
            throw new DiscoveryException($"discovery: found duplicate id: another process has registered as this member, {own}; give each member an --initial-advertise-peer-urls of its own");
        // Two members with the same name would be merged into one member with the URLs of both.
        var me = new Registration(keys.Self, self, 0, 0);
        IGrouping<string, Registration>? same = initialMembers.Where(member => member.Key != keys.Self).Append(me)
            .SelectMany(static member => member.Names.Select(name => (Name: name, Member: member))).GroupBy(static pair => pair.Name, static pair => pair.Member)
            .FirstOrDefault(static group => group.Count() > 1);
        if (same is not null)
            throw new DiscoveryException(
                $"discovery: found duplicate name: \"{same.Key}\" is the name of {string.Join(" and ", same)}; "
                + "give each member a --name of its own, and delete registrations that are out of date "
                + $"(etcdctl del {RegistryKeys.Shown.Members}/ID)");
    }

    /// <summary>
    /// Writes this member's key, unless another member has registered since <paramref name="state"/> was read and may
    /// have taken the last slot.
    /// </summary>
    private async Task RegisterAsync(DiscoveryClient client, RegistryState state, CancellationToken cancellation)
    {
        var put = new TxnRequest
        {
            Compare =
            {
                new Compare
                {
                    Key = ByteString.CopyFromUtf8(keys.Members),
                    RangeEnd = keys.MembersEnd,
                    Target = Compare.Types.CompareTarget.Mod,
                    Result = Compare.Types.CompareResult.Less,
                    ModRevision = state.Revision + 1,
                },
            },
            Success = { new RequestOp { RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8(keys.Self), Value = ByteString.CopyFromUtf8(self) } } },
        };
        TxnResponse answer = await client.TxnAsync(put, cancellation).ConfigureAwait(false);
        if (!answer.Succeeded)
            return;
        _registeredAt = answer.Header.Revision;
        ILogger line = log.With(("member-info", self));
        if (state.Registrations.FirstOrDefault(member => member.Key == keys.Self) is { } before)
            line.With(("previous", before.Value)).Information("this member was registered before; its place is kept");
        line.Information("register member itself successfully");
    }
}
