using EtcdNet.Protocol.Authpb;
using EtcdNet.Protocol.Etcdserverpb;
using Google.Protobuf;

namespace EtcdNet.Testing.Permissions;

/// <summary>A server that accepts requests on behalf of different users.</summary>
public interface IPermissionTarget
{
    /// <summary>Calls the RPC that matches the request type.</summary>
    /// <param name="user">The user, or null for an anonymous call. Each password equals the user name.</param>
    /// <param name="request">The request.</param>
    /// <returns>The response or the error message.</returns>
    Task<(IMessage? Answer, string Error)> AskAsync(string? user, IMessage request);
}

/// <summary>
/// A request on which the server and the permission model disagree. <c>IsAllowed</c> is the model's decision, and
/// <c>Text</c> is a readable description.
/// </summary>
public sealed record PermissionDifference(IMessage Request, bool IsAllowed, string Text);

/// <summary>
/// Creates random users, roles and permissions, sends random requests, and compares each authorization decision with
/// <see cref="PermissionRules"/>. <c>peerUrl</c> is used in membership requests and must be a port of the test or of
/// the server itself.
/// </summary>
public sealed class PermissionSession(IPermissionTarget target, Random random, string peerUrl)
{
    private const int RequestsPerRound = 500;
    private static readonly string[] _denials = ["permission denied", "user name is empty"];

    // These errors come from validation, which runs before authorization.
    private static readonly string[] _invalid = ["etcdserver: duplicate key given in txn request"];

    private static readonly string[] _users = ["root", "deputy", "u1", "u2", "u3", "u4"];
    private static readonly string[] _roles = ["r1", "r2", "r3", "r4", "r5"];
    private readonly PermissionRules _rules = new(PermissionRequests.Keys);
    private readonly PermissionRequests _requests = new(random, peerUrl);
    private bool _leasesAreOld;

    /// <summary>The number of responses, by request type and decision.</summary>
    public Dictionary<string, int> Outcomes { get; } = [];

    /// <summary>Creates the users and roles and enables authentication.</summary>
    public async Task BeginAsync()
    {
        foreach (string user in _users)
        {
            await DoAsync(null, new AuthUserAddRequest { Name = user, Password = user });
            _rules.Users.Add(user, []);
        }
        foreach (string role in (string[])["root", .. _roles])
            await DoAsync(null, new AuthRoleAddRequest { Name = role });
        foreach (string user in (string[])["root", "deputy"])
        {
            await DoAsync(null, new AuthUserGrantRoleRequest { User = user, Role = "root" });
            _rules.Users[user].Add("root");
        }
        await DoAsync(null, new AuthEnableRequest());
    }

    /// <summary>Sends requests until at least <paramref name="count"/> have been compared.</summary>
    /// <returns>The requests on which the server and the model disagree.</returns>
    public async Task<IReadOnlyList<PermissionDifference>> RunAsync(int count)
    {
        var differences = new List<PermissionDifference>();
        for (int judged = 0; judged < count;)
        {
            await ChangeRolesAsync();
            await AttachLeasesAsync();
            for (int i = 0; i < RequestsPerRound; i++)
            {
                string? user = random.Next(12) == 0 ? null : _users[random.Next(_users.Length)];
                IMessage request = _requests.Next(user, _rules.Users[user ?? "root"].Contains("root"));
                if (_leasesAreOld && AsksForLeases(request))
                    await LearnLeasesAsync();
                bool allowed = _rules.Allows(user, request);
                (IMessage? answer, string error) = await target.AskAsync(user, request);
                if (_invalid.Contains(error))
                    continue;
                judged++;
                bool denied = _denials.Any(denial => error.Contains(denial, StringComparison.Ordinal));
                if (allowed == denied)
                    differences.Add(new PermissionDifference(request, allowed, $"{user ?? "nobody"}{Describe(user)}: {request.Descriptor.Name} {request}: {(allowed ? "allowed" : "denied")} by the rules, \"{error}\""));
                string outcome = $"{request.Descriptor.Name} {(denied ? "denied" : "allowed")}";
                Outcomes[outcome] = Outcomes.GetValueOrDefault(outcome) + 1;
                if (answer is LeaseRevokeResponse)
                    await DoAsync("root", new LeaseGrantRequest { ID = ((LeaseRevokeRequest)request).ID, TTL = 3600 });
                _leasesAreOld |= answer is not null && MayMoveKeys(request);
            }
        }
        return differences;
    }

    private static bool AsksForLeases(IMessage request) =>
        request is PutRequest { Lease: not 0 } or TxnRequest or LeaseRevokeRequest or LeaseKeepAliveRequest or LeaseTimeToLiveRequest or LeaseLeasesRequest;

    private static bool MayMoveKeys(IMessage request) => request is PutRequest or DeleteRangeRequest or TxnRequest or LeaseRevokeRequest;

    private string Describe(string? user) => user is null
        ? ""
        : $" [{string.Join("; ", _rules.Users[user].SelectMany(role => _rules.Roles.GetValueOrDefault(role, [])).Select(static one => $"{one.PermType} {one.Key.ToStringUtf8()}..{one.RangeEnd.ToStringUtf8()}"))}]";

    /// <summary>Randomly changes the permissions of roles and the roles of users.</summary>
    private async Task ChangeRolesAsync()
    {
        foreach (string role in _roles.Where(_ => random.Next(2) == 0))
        {
            await DoAsync("root", new AuthRoleDeleteRequest { Role = role });
            foreach (HashSet<string> roles in _rules.Users.Values)
                roles.Remove(role);
            await DoAsync("root", new AuthRoleAddRequest { Name = role });
            List<Permission> permissions = _rules.Roles[role] = [];
            // Use each start key once, because etcd may keep both of two permissions that have the same start key.
            foreach (ByteString key in PermissionRequests.Keys.Where(_ => random.Next(5) == 0))
            {
                var permission = new Permission { Key = key, RangeEnd = _requests.EndOf(key), PermType = (Permission.Types.Type)random.Next(3) };
                await DoAsync("root", new AuthRoleGrantPermissionRequest { Name = role, Perm = permission });
                permissions.Add(permission);
            }
        }
        foreach (string user in _users.Skip(2))
        {
            string role = _roles[random.Next(_roles.Length)];
            if (_rules.Users[user].Add(role))
                await DoAsync("root", new AuthUserGrantRoleRequest { User = user, Role = role });
        }
    }

    private async Task AttachLeasesAsync()
    {
        foreach (long lease in PermissionRequests.Leases)
        {
            await target.AskAsync("root", new LeaseGrantRequest { ID = lease, TTL = 3600 });
            for (int i = random.Next(3); i > 0; i--)
                await DoAsync("root", new PutRequest { Key = _requests.Key(), Lease = lease });
        }
        await LearnLeasesAsync();
    }

    private async Task LearnLeasesAsync()
    {
        _leasesAreOld = false;
        foreach (long lease in PermissionRequests.Leases)
            _rules.Leases[lease] = [.. ((LeaseTimeToLiveResponse)await DoAsync("root", new LeaseTimeToLiveRequest { ID = lease, Keys = true })).Keys];
    }

    private async Task<IMessage> DoAsync(string? user, IMessage request)
    {
        (IMessage? answer, string error) = await target.AskAsync(user, request);
        return answer ?? throw new InvalidOperationException($"{request.Descriptor.Name} {request}: {error}");
    }
}
