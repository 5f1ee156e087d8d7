using System.Text;
using System.Text.RegularExpressions;
using EtcdNet.Api.V2.Auth;
using EtcdNet.Testing;

namespace EtcdNet.Host.Tests.Http.V2;

/// <summary>Tests v2 permission matching and the parsers of credentials and auth records.</summary>
public sealed class V2PermissionTests(ITestOutputHelper output)
{
    [Fact]
    public void Matching_agrees_with_regular_expressions_and_recursive_access_covers_descendants()
    {
        Random random = Seeded(TestSeed.Next());
        for (int i = 0; i < 3000; i++)
        {
            string[] patterns = [Text(random, "/a*", 4), Text(random, "/a*", 4)];
            bool write = random.Next(2) == 0;
            V2Permissions granted = write ? new V2Permissions(null, patterns) : new V2Permissions(patterns, null);
            string key = Text(random, "/aA*", 5);
            bool prefix = patterns.Any(p => p.EndsWith('*') && Regex.IsMatch(key, "^" + Regex.Escape(p[..^1])));
            bool exact = key.Length > 0 && Array.IndexOf(patterns, key) >= 0;

            Assert.Equal(prefix || exact, granted.Allows(key, write, recursive: false));
            Assert.Equal(prefix, granted.Allows(key, write, recursive: true));
            Assert.False(granted.Allows(key, !write, recursive: false));
            Assert.False(granted.Revoke(granted).Allows(key, write, recursive: false));
            if (prefix)
                Assert.True(granted.Allows(key + "/" + Text(random, "/a*", 4), write, recursive: false));
        }
    }

    [Fact]
    public void Records_round_trip_and_truncated_records_are_rejected()
    {
        const string Alphabet = "a/*\"\\<&\n\0é\u2028";
        Random random = Seeded(TestSeed.Next());
        for (int i = 0; i < 300; i++)
        {
            string[] list = [Text(random, Alphabet, 6), Text(random, Alphabet, 6)];
            byte[] user = Encoding.UTF8.GetBytes(V2AuthJson.StoredUser(new V2User(list[0], list[1], list)));
            byte[] role = Encoding.UTF8.GetBytes(V2AuthJson.Role(new V2Role(list[0], new(list, null))));

            Assert.Equal(list[1], V2AuthJson.ReadUser(user)!.Password);
            Assert.Equal(list, V2AuthJson.ReadUser(user)!.Roles);
            Assert.Equal(list, V2AuthJson.ReadRole(role)!.Permissions.Read);
            Assert.Null(V2AuthJson.ReadRole(role)!.Permissions.Write);
            Assert.Null(V2AuthJson.ReadUser(user.AsSpan(0, random.Next(user.Length))));
            Assert.Null(V2AuthJson.ReadRole(role.AsSpan(0, random.Next(role.Length))));
        }
    }

    [Fact]
    public void Records_have_the_bytes_of_etcd()
    {
        Assert.Equal(
            """{"user":"\u003cé😀\u2028","password":"$2a$10$+/","roles":null}""",
            V2AuthJson.StoredUser(new V2User("<é😀\u2028", "$2a$10$+/", null)));
        Assert.Equal(
            """{"role":"r","permissions":{"kv":{"read":["/\u0026*"],"write":null}}}""",
            V2AuthJson.Role(new V2Role("r", new(["/&*"], null))));
        Assert.Equal("""{"user":"u","roles":[]}""", V2AuthJson.User(new V2User("u", "secret", [])));
        Assert.Equal("""{"user":"u"}""", V2AuthJson.UserWithRoles("u", []));
    }

    [Fact]
    public void Records_are_read_as_etcd_reads_them()
    {
        V2User user = V2AuthJson.ReadUser("""{"user":"a","USER":"b","password":null,"Roles":[null],"x":{}} x"""u8)!;
        Assert.Equal(("b", ""), (user.Name, user.Password));
        Assert.Equal([""], user.Roles!);
        Assert.Equal(new V2User("", "", null), V2AuthJson.ReadUser("null"u8));
        Assert.Equal(
            new V2Role("", V2Permissions.None, Grant: V2Permissions.None),
            V2AuthJson.ReadRole("""{"role":null,"grant":{"kv":null},"revoke":null}"""u8));
        Assert.Null(V2AuthJson.ReadUser("""{"user":1}"""u8));
        Assert.Null(V2AuthJson.ReadUser("""{"user":"\ud800"}"""u8));
        Assert.Null(V2AuthJson.ReadRole("""{"grant":{"kv":{"read":"/*"}}}"""u8));
    }

    [Theory]
    [InlineData("Basic YTpiOmM=", "a", "b:c")]
    [InlineData("basic YTo=", "a", "")]
    [InlineData("Basic cm9vdDpwdx==", "root", "pw")]
    [InlineData("Basic YQ==", null, null)]
    [InlineData("Basic /zph", null, null)]
    [InlineData("Basic !", null, null)]
    [InlineData("Bearer YTpi", null, null)]
    public void Basic_credentials_are_parsed(string header, string? name, string? password)
    {
        Assert.Equal(name, V2BasicCredentials.Parse(header)?.Name);
        Assert.Equal(password, V2BasicCredentials.Parse(header)?.Password);
    }

    [Fact]
    public async Task The_cache_accepts_only_the_verified_pair_of_password_and_hash()
    {
        var passwords = new V2Passwords(4);
        string hash = await passwords.HashAsync("first", CancellationToken.None);
        Assert.False(await passwords.VerifyAsync("client", "second", hash, CancellationToken.None));
        Assert.False(passwords.IsVerified("client", "second", hash));
        Assert.True(await passwords.VerifyAsync("client", "first", hash, CancellationToken.None));
        Assert.True(passwords.IsVerified("client", "first", hash));
        Assert.False(
            passwords.IsVerified("client", "first", await passwords.HashAsync("second", CancellationToken.None)));
        Assert.False(passwords.IsVerified("client", "second", hash));
    }

    [Fact]
    public async Task The_cache_tells_apart_passwords_that_are_not_utf8()
    {
        static string Password(byte last) =>
            V2BasicCredentials.Parse($"Basic {Convert.ToBase64String([.. "a:"u8, last])}")!.Value.Password;
        var passwords = new V2Passwords(4);
        string hash = await passwords.HashAsync(Password(0xfc), CancellationToken.None);
        Assert.True(await passwords.VerifyAsync("client", Password(0xfc), hash, CancellationToken.None));
        Assert.False(await passwords.VerifyAsync("client", Password(0xf6), hash, CancellationToken.None));
    }

    [Fact]
    public async Task The_cache_holds_fewer_clients_with_long_names()
    {
        var passwords = new V2Passwords(4);
        string hash = await passwords.HashAsync("secret", CancellationToken.None);
        string[] clients = [.. Enumerable.Range(0, 50).Select(static number => $"{number}".PadRight(100_000))];
        foreach (string client in clients)
            Assert.True(await passwords.VerifyAsync(client, "secret", hash, CancellationToken.None));

        Assert.InRange(clients.Count(client => passwords.IsVerified(client, "secret", hash)), 1, 20);
        Assert.True(passwords.IsVerified(clients[^1], "secret", hash));
    }

    private Random Seeded(int seed)
    {
        output.WriteLine($"seed {seed}");
        return new Random(seed);
    }

    private static string Text(Random random, string alphabet, int lengthMax) =>
        new(random.GetItems(alphabet.AsSpan(), random.Next(lengthMax + 1)));

    [Fact]
    public async Task The_password_cache_cannot_be_used_to_test_guesses()
    {
        var passwords = new V2Passwords(4);
        string hash = await passwords.HashAsync("secret", CancellationToken.None);
        Assert.True(await passwords.VerifyAsync("owner", "secret", hash, CancellationToken.None));

        Assert.False(passwords.IsVerified("other", "secret", hash));
        Assert.False(passwords.IsVerified("other", "guess", hash));
        Assert.True(passwords.IsVerified("owner", "secret", hash));
        Assert.False(passwords.IsVerified("owner", "guess", hash));
        Assert.False(passwords.IsVerified("owner", "secret", hash));
    }
}
