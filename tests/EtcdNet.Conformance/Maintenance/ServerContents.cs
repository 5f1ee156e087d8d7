using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using EtcdNet.Protocol;
using EtcdNet.Protocol.Authpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using Google.Protobuf;

namespace EtcdNet.Conformance.Maintenance;

/// <summary>Fills a server with every kind of data and reports its contents for comparison.</summary>
internal static class ServerContents
{
    private const int Leases = 20;
    private const int KeysPerTxn = 100;
    private static readonly ByteString s_all = ByteString.CopyFrom(0);

    /// <summary>
    /// Creates leases, writes and deletes random keys, and compacts half of the history. Then writes large values and
    /// deletes a range.
    /// </summary>
    /// <param name="client">A client of the server.</param>
    /// <param name="random">The random number generator.</param>
    /// <param name="keys">The size of the key space.</param>
    /// <param name="txns">The number of transactions, with a hundred changes each.</param>
    /// <returns>The compacted revision and the last revision.</returns>
    public static async Task<(long Compacted, long Last)> FillAsync(EtcdClient client, Random random, int keys, int txns)
    {
        for (long lease = 1; lease <= Leases; lease++)
            Assert.Equal(GrpcStatus.OK, (await client.LeaseGrantAsync(new LeaseGrantRequest { ID = lease * 1000, TTL = 10_000 + lease })).Status);
        long last = 0;
        for (int i = 0; i < txns; i++)
            last = (await client.TxnAsync(RandomTxn(random, keys))).Answer.Header.Revision;
        long compacted = last / 2;
        Assert.Equal(GrpcStatus.OK, (await client.CompactAsync(new CompactionRequest { Revision = compacted })).Status);
        await client.PutAsync(new PutRequest { Key = Key(1), Value = ByteString.CopyFrom(new byte[1 << 20]) });
        await client.DeleteAsync(new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("k1"), RangeEnd = ByteString.CopyFromUtf8("k11") });
        last = (await client.PutAsync(new PutRequest { Key = Key(2), Value = ByteString.CopyFrom(new byte[1_200_000]), Lease = 3000 })).Answer.Header.Revision;
        return (compacted, last);
    }

    /// <summary>Writes every key once, plus some binary keys.</summary>
    /// <returns>The resulting revision.</returns>
    public static async Task<long> FoundAsync(EtcdClient client, Random random, int keys)
    {
        long last = 0;
        foreach (int[] chunk in Enumerable.Range(0, keys).Chunk(KeysPerTxn))
        {
            var txn = new TxnRequest();
            foreach (int key in chunk)
                txn.Success.Add(new RequestOp { RequestPut = new PutRequest { Key = Key(key), Value = Bytes(random, random.Next(80)) } });
            last = (await client.TxnAsync(txn)).Answer.Header.Revision;
        }
        for (int i = 0; i < KeysPerTxn; i++)
            last = (await client.PutAsync(new PutRequest { Key = Bytes(random, random.Next(1, 300)), Value = Bytes(random, i) })).Answer.Header.Revision;
        return last;
    }

    /// <summary>Adds users with and without roles and passwords.</summary>
    public static async Task AddUsersAsync(EtcdClient client)
    {
        await AskAsync<AuthUserAddResponse>(client, "UserAdd", new AuthUserAddRequest { Name = "root", Password = "secret" });
        await AskAsync<AuthUserAddResponse>(client, "UserAdd", new AuthUserAddRequest { Name = "guest", Options = new UserAddOptions { NoPassword = true } });
        await AskAsync<AuthRoleAddResponse>(client, "RoleAdd", new AuthRoleAddRequest { Name = "r" });
        var permission = new Permission { PermType = Permission.Types.Type.Readwrite, Key = ByteString.CopyFromUtf8("k"), RangeEnd = ByteString.CopyFrom(0) };
        await AskAsync<AuthRoleGrantPermissionResponse>(client, "RoleGrantPermission", new AuthRoleGrantPermissionRequest { Name = "r", Perm = permission });
        foreach (string role in (string[])["r", "root"])
            await AskAsync<AuthUserGrantRoleResponse>(client, "UserGrantRole", new AuthUserGrantRoleRequest { User = "root", Role = role });
    }

    /// <summary>Describes everything that can be compared between two servers.</summary>
    /// <param name="client">A client of the server.</param>
    /// <param name="revisions">The revisions to read and hash, all later than the last compaction.</param>
    public static async Task<string> ReportAsync(EtcdClient client, params long[] revisions)
    {
        var report = new StringBuilder();
        foreach (long revision in revisions)
        {
            RangeResponse range = (await client.RangeAsync(new RangeRequest { Key = s_all, RangeEnd = s_all, Revision = revision })).Answer;
            HashKVResponse hash = (await client.HashKvAsync(revision)).Answer;
            range.Header = null;
            Add($"revision {revision}: {range.Count} keys {Convert.ToHexStringLower(SHA256.HashData(range.ToByteArray()))}, hash {hash.Hash} since {hash.CompactRevision}");
        }
        foreach (string lease in await LeasesAsync(client))
            Add($"lease {lease}");
        foreach (string user in (await AskAsync<AuthUserListResponse>(client, "UserList", new AuthUserListRequest())).Users)
            Add($"user {user} {(await AskAsync<AuthUserGetResponse>(client, "UserGet", new AuthUserGetRequest { Name = user })).Roles}");
        foreach (string role in (await AskAsync<AuthRoleListResponse>(client, "RoleList", new AuthRoleListRequest())).Roles)
            Add($"role {role} {(await AskAsync<AuthRoleGetResponse>(client, "RoleGet", new AuthRoleGetRequest { Role = role })).Perm}");
        return report.ToString();

        void Add(FormattableString line) => report.Append(line.ToString(CultureInfo.InvariantCulture)).Append('\n');
    }

    /// <summary>Lists the leases with their granted TTLs and keys.</summary>
    public static async Task<string[]> LeasesAsync(EtcdClient client)
    {
        var leases = new List<string>();
        foreach (LeaseStatus lease in (await client.LeasesAsync()).Answer.Leases.OrderBy(static lease => lease.ID))
        {
            LeaseTimeToLiveResponse answer = (await client.LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = lease.ID, Keys = true })).Answer;
            leases.Add($"{answer.ID} {answer.GrantedTTL} {string.Join(',', answer.Keys.Select(static key => key.ToStringUtf8()).Order(StringComparer.Ordinal))}");
        }
        Assert.Equal(Leases, leases.Count);
        return [.. leases];
    }

    /// <summary>Calls an RPC of the Auth service.</summary>
    public static async Task<T> AskAsync<T>(EtcdClient client, string name, IMessage request)
        where T : class, IMessage<T>, new() => (await client.Grpc.CallAsync<T>($"/etcdserverpb.Auth/{name}", request)).Answer;

    /// <summary>Creates a transaction that changes a hundred different keys.</summary>
    private static TxnRequest RandomTxn(Random random, int keys)
    {
        var txn = new TxnRequest();
        foreach (int key in Enumerable.Range(0, KeysPerTxn).Select(_ => random.Next(keys)).Distinct())
        {
            ByteString value = Bytes(random, random.Next(10) == 0 ? random.Next(20_000) : random.Next(200));
            txn.Success.Add(random.Next(5) == 0
                ? new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = Key(key) } }
                : new RequestOp { RequestPut = new PutRequest { Key = Key(key), Value = value, Lease = random.Next(4) == 0 ? random.Next(1, Leases + 1) * 1000 : 0 } });
        }
        return txn;
    }

    private static ByteString Bytes(Random random, int count)
    {
        byte[] bytes = new byte[count];
        random.NextBytes(bytes);
        return UnsafeByteOperations.UnsafeWrap(bytes);
    }

    private static ByteString Key(int number) => ByteString.CopyFromUtf8($"k{number}");
}
