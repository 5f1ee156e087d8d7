using System.Text;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.V2;

namespace EtcdNet.StateMachine.Tests.V2;

/// <summary>
/// Tests v2 TTLs and what counts as user data. The conformance tests compare other requests with etcd.
/// </summary>
public sealed class ImportedUserKeysTests
{
    private static readonly DateTimeOffset s_now = new(2025, 1, 1, 0, 0, 0, TimeSpan.Zero);

    [Theory]
    [InlineData("""{"0":{"Children":{"version":{}}},"1":{"Children":{"empty":{"Children":{}}}}}""")]
    [InlineData("""{"2":{"Children":{"enabled":{"Value":"false","Children":null},"roles":{"Children":{}}}}}""")]
    [InlineData("""{"1":{"Children":{"old":{"ExpireTime":"2024-01-01T01:00:00.123456789+01:00"}}}}""")]
    [InlineData("""{"1":{"Children":{"foo":{"ExpireTime":"0001-01-01T00:00:00Z","Children":null}}}}""", "/foo")]
    [InlineData("""{"2":{"Children":{"users":{"Children":{"root":{"Value":"{}"}}}}}}""", "/2/users/root")]
    public void Only_live_keys_users_and_roles_are_user_data(string children, params string[] expected)
    {
        byte[] json = Encoding.UTF8.GetBytes("{\"Root\":{\"Children\":" + children + "}}");
        Assert.Equal(expected, V2Store.Load(json).UserKeys(s_now));
    }

    [Fact]
    public void Keys_expire_unless_their_TTL_was_extended_or_removed()
    {
        V2Store store = V2Store.Load(default);
        store.Apply(new Request { Method = "PUT", Path = "/1/dir", Dir = true, Expiration = At(10) });
        store.Apply(new Request { Method = "PUT", Path = "/1/dir/child", Expiration = At(15) });
        foreach (string path in new[] { "/1/expired", "/1/extended", "/1/permanent" })
            store.Apply(new Request { Method = "PUT", Path = path, Expiration = At(10) });
        store.Apply(new Request { Method = "PUT", Path = "/1/extended", Refresh = true, Expiration = At(30) });
        store.Apply(new Request { Method = "PUT", Path = "/1/permanent", PrevExist = true });
        Assert.Equal(["/dir/child", "/expired", "/extended", "/permanent"], store.UserKeys(s_now));

        store.Apply(new Request { Method = "SYNC", Time = At(20) });
        Assert.Equal(["/extended", "/permanent"], store.UserKeys(s_now));
        // Seven writes and two expirations precede this key.
        store.Apply(new Request { Method = "POST", Path = "/1/q" });
        Assert.Equal(["/permanent", "/q/00000000000000000010"], store.UserKeys(s_now.AddSeconds(30)));
    }

    private static long At(int seconds) => s_now.AddSeconds(seconds).ToUnixTimeMilliseconds() * 1_000_000;
}
