using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Errors;

namespace EtcdNet.StateMachine.Tests.Auth;

/// <summary>Tests whether a set of permissions covers a range.</summary>
public sealed class CoverageTests
{
    [Theory]
    [InlineData("a-c", "a", "", true)]
    [InlineData("a-c", "c", "", false)]
    [InlineData("a-c b-d", "a", "d", true)]
    [InlineData("a-b b-c", "a", "c", true)] // they touch
    [InlineData("a-b c-d", "a", "d", false)]
    [InlineData("a", "a", "", true)]
    [InlineData("a", "a", "b", false)]
    [InlineData("a", "a", "a\0", true)] // the one key as a range
    [InlineData("a a\0", "a", "a\0\0", true)]
    [InlineData("a-\0", "zzz", "", true)]
    [InlineData("a-\0", "b", "\0", true)]
    [InlineData("b-\0", "a", "\0", false)]
    [InlineData("a-z", "b", "\0", false)] // an open end needs an open end
    [InlineData("a-c d-\0 c-d", "a", "\0", true)]
    [InlineData("a-c", "b", "a", true)] // an empty range reads nothing
    [InlineData("b-c", "a", "a", false)]
    [InlineData("", "a", "", false)]
    // Empty ranges, with the results of etcd 3.5.30. They depend on where the permissions are in etcd's interval tree.
    [InlineData("a-b c-d e-f g-h i-j", "a5", "A", true)]
    [InlineData("a-b c-d e-f g-h i-j", "c5", "a", true)]
    [InlineData("a-b c-d e-f g-h i-j", "e5", "e3", true)]
    [InlineData("a-b c-d e-f g-h i-j", "e5", "b", false)]
    [InlineData("a-b c-d e-f g-h i-j", "i5", "i3", true)]
    [InlineData("a-b c-d e-f g-h i-j", "i5", "a", false)]
    [InlineData("a-b c-d e-f g-h i-j", "zz", "b", false)]
    public void Covers(string granted, string key, string rangeEnd, bool expected)
    {
        AuthTables tables = new AuthTables().AddRole("r").AddUser("u", default, noPassword: true).GrantRole("u", "r");
        foreach (string one in granted.Split(' ', StringSplitOptions.RemoveEmptyEntries))
        {
            string[] parts = [.. one.Split('-'), ""];
            tables = tables.AddPermission("r", new Permission(PermissionType.Read, Bytes(parts[0]), Bytes(parts[1])));
        }
        Exception? error = Record.Exception(
            () => new AuthView(true, 1, tables).CheckRead(new Caller("u", 1), Bytes(key), Bytes(rangeEnd)));
        Assert.Equal(expected ? null : EtcdError.PermissionDenied.Message, error?.Message);
    }

    [Fact]
    public void Users_who_take_turns_with_empty_ranges_do_not_rebuild_their_trees()
    {
        const int Checks = 1000;
        string[] users = ["u", "v"];
        AuthTables tables = new AuthTables().AddRole("r");
        foreach (string user in users)
            tables = tables.AddUser(user, default, noPassword: true).GrantRole(user, "r");
        for (int i = 0; i < 200; i++)
            tables = tables.AddPermission("r", new Permission(PermissionType.Read, Bytes($"k{i}"), default));
        var view = new AuthView(true, 1, tables);

        // A check that builds a tree allocates. Some do, because each garbage collection may take the trees.
        int builds = Enumerable.Range(0, Checks).Count(check =>
        {
            long before = GC.GetAllocatedBytesForCurrentThread();
            view.CheckRead(new Caller(users[check % 2], 1), "k1"u8, "k1"u8);
            return GC.GetAllocatedBytesForCurrentThread() - before > 1000;
        });

        Assert.InRange(builds, users.Length, Checks / 2);
    }

    private static byte[] Bytes(string text) => System.Text.Encoding.Latin1.GetBytes(text);
}
