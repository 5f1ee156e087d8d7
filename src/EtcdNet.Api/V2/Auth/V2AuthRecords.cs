using System.Text;
using EtcdNet.Core.V2;
using EtcdNet.Protocol.Etcdnetpb;
using Microsoft.AspNetCore.Http;
using Request = EtcdNet.Protocol.Etcdserverpb.Request;

namespace EtcdNet.Api.V2.Auth;

/// <summary>Reads and writes the auth records under /2 of the v2 store, in the same layout as etcd.</summary>
internal sealed class V2AuthRecords(V2Service service)
{
    /// <summary>The directory of the users.</summary>
    public const string Users = "/2/users/";

    /// <summary>The directory of the roles.</summary>
    public const string Roles = "/2/roles/";

    /// <summary>The key that stores whether authentication is enabled.</summary>
    public const string Enabled = "/2/enabled";

    private const int KeyNotFound = 100;
    private const int CompareFailed = 101;
    private const int NodeExists = 105;

    private static readonly string[] s_directories = ["/2", Users, Roles];

    private volatile bool _hasLayout;

    /// <summary>Returns whether authentication is enabled. An unrecognized value counts as enabled.</summary>
    public async ValueTask<bool> IsEnabledAsync(CancellationToken cancellation) =>
        await GetAsync(Enabled, quorum: false, cancellation).ConfigureAwait(false) is { Value: not "false" };

    /// <summary>Returns a user from the local store, or null.</summary>
    public async ValueTask<V2User?> UserAsync(string name, CancellationToken cancellation) =>
        await FindAsync(Users, name, quorum: false, cancellation).ConfigureAwait(false) is { } node
            ? UserOf(node)
            : null;

    /// <summary>Returns a role from the local store, or null.</summary>
    public async ValueTask<V2Role?> RoleAsync(string name, CancellationToken cancellation)
    {
        if (name == V2Names.Root)
            return V2Role.Root;
        V2Node? node = await FindAsync(Roles, name, quorum: false, cancellation).ConfigureAwait(false);
        return node is null ? null : RoleOf(node);
    }

    /// <summary>Returns the record of a user or role, or null.</summary>
    public async ValueTask<V2Node?> FindAsync(
        string directory, string name, bool quorum, CancellationToken cancellation) =>
        V2Names.IsValid(name) ? await GetAsync(directory + name, quorum, cancellation).ConfigureAwait(false) : null;

    /// <summary>Returns the records of a directory in the local store.</summary>
    public async ValueTask<V2Node[]> ListAsync(string directory, CancellationToken cancellation)
    {
        V2Node? node = await GetAsync(directory.TrimEnd('/'), quorum: false, cancellation).ConfigureAwait(false);
        return node?.Nodes.ToArray() ?? [];
    }

    /// <summary>Creates a record. Returns false if it already exists.</summary>
    public ValueTask<bool> CreateAsync(string path, string value, CancellationToken cancellation) =>
        WriteAsync(new Request { Method = "PUT", Path = path, Val = value, PrevExist = false }, cancellation);

    /// <summary>
    /// Replaces a record. Returns false if it does not exist, or if <paramref name="index"/> is neither zero nor the
    /// index of its last change.
    /// </summary>
    public ValueTask<bool> ReplaceAsync(string path, string value, ulong index, CancellationToken cancellation) =>
        WriteAsync(
            new Request { Method = "PUT", Path = path, Val = value, PrevExist = true, PrevIndex = index },
            cancellation);

    /// <summary>Deletes a record. Returns false if it does not exist.</summary>
    public ValueTask<bool> DeleteAsync(string path, CancellationToken cancellation) =>
        WriteAsync(new Request { Method = "DELETE", Path = path, PrevExist = true }, cancellation);

    /// <summary>Parses the record of a user.</summary>
    public static V2User UserOf(V2Node node) =>
        V2AuthJson.ReadUser(Encoding.UTF8.GetBytes(node.Value))?.WithImpliedRole() ?? throw Invalid(node.Key);

    /// <summary>Parses the record of a role.</summary>
    public static V2Role RoleOf(V2Node node) =>
        V2AuthJson.ReadRole(Encoding.UTF8.GetBytes(node.Value)) ?? throw Invalid(node.Key);

    private async ValueTask<V2Node?> GetAsync(string path, bool quorum, CancellationToken cancellation)
    {
        var request = new Request { Method = "GET", Path = path, Quorum = quorum };
        V2Result result = await service.DoAsync(request, cancellation).ConfigureAwait(false);
        return result.Error is { Code: KeyNotFound } ? null : result.Event?.Node ?? throw Invalid(path);
    }

    private async ValueTask<bool> WriteAsync(Request request, CancellationToken cancellation)
    {
        // Like etcd, try to create the auth directories and the "enabled" key before the process's first auth write.
        // These requests advance the store's index, so omitting them would make it differ from etcd's.
        if (!_hasLayout)
        {
            foreach (string path in s_directories)
            {
                var directory = new Request { Method = "PUT", Path = path, Dir = true, PrevExist = false };
                await ProposeAsync(directory, cancellation).ConfigureAwait(false);
            }
            var disabled = new Request { Method = "PUT", Path = Enabled, Val = "false", PrevExist = false };
            await ProposeAsync(disabled, cancellation).ConfigureAwait(false);
            _hasLayout = true;
        }
        return await ProposeAsync(request, cancellation).ConfigureAwait(false);
    }

    private async ValueTask<bool> ProposeAsync(Request request, CancellationToken cancellation) =>
        (await service.DoAsync(request, cancellation).ConfigureAwait(false)).Error switch
        {
            null => true,
            { Code: KeyNotFound or CompareFailed or NodeExists } => false,
            _ => throw Invalid(request.Path),
        };

    private static V2AuthException Invalid(string path) =>
        new(StatusCodes.Status500InternalServerError, $"auth: The stored record {path} is invalid.");
}
