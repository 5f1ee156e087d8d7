using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Slabs;
using EtcdNet.StateMachine.Tests.Auth;
using EtcdNet.StateMachine.Tests.Support;
using static EtcdNet.StateMachine.Tests.Auth.AuthRequests;

namespace EtcdNet.StateMachine.Tests;

// The same for users, roles and permissions. Their work is the accesses to index nodes, and the allocated bytes.
public sealed partial class GrowthTests
{
    private const int SmallAuthItems = 500;

    [Fact]
    public void Authentication_work_grows_no_faster_than_n_log_n()
    {
        // Initialization on first use would count toward the small run.
        new AuthRun(10).Measure();
        Dictionary<string, long> small = new AuthRun(SmallAuthItems).Measure();
        Dictionary<string, long> large = new AuthRun(10 * SmallAuthItems).Measure();
        Assert.All(small, row => Assert.InRange(large[row.Key], 0, GrowthMax * row.Value));
    }

    private sealed class AuthRun(int items)
    {
        private readonly AuthMachine _world = new();
        private readonly Dictionary<string, long> _work = [];

        public Dictionary<string, long> Measure()
        {
            Each("add roles", static n => [AddRole($"r{n}"), Permit($"r{n}", $"k{n}"), Permit($"r{n}", "common")]);
            Each("add users", static n => [AddUser($"u{n}")]);
            Each("grant roles to one user", static n => [GrantRole("bob", $"r{n}")], static n => ("bob", $"k{n}"));
            Each("grant permissions", static n => [Permit("b", $"p{n}")], static n => ("bob", $"p{n}"));
            Each("grant one large role", static n => [GrantRole($"u{n}", "b")], static n => ($"u{n}", $"p{n}"));
            Each("use a key of all roles", static n => [GrantRole($"u{n}", $"r{n}")], static n => ($"u{n}", "common"));
            Each("grant ranges with one start", static n => [Permit("b", "s", $"t{n}")], static _ => ("bob", "s"));
            Each("narrow permissions", static n => [Permit("b", $"p{n}", type: PermissionType.Read)]);
            Count("restart", () => Assert.Equal(
                _world.Auth.View.Revision,
                new Machine(_world.Machine.Backend, _world.Machine.Restartable()).State.Auth.View.Revision));
            Each("revoke permissions", static n => [Forbid("b", $"p{n}"), Forbid("b", "s", $"t{n}")]);
            Each("revoke roles", static n => [RevokeRole("bob", $"r{n}")], static _ => ("bob", "b"));
            Each("delete roles", static n => [DeleteRole($"r{n}")]);
            Count("delete the role of all users", () => Assert.Null(_world.As("root", DeleteRole("b"))));
            Each("delete users", static n => [DeleteUser($"u{n}")]);
            return _work;
        }

        /// <summary>Applies the changes for each item, and then a put if there is one.</summary>
        private void Each(
            string name, Func<string, InternalRaftRequest[]> changes, Func<string, (string, string)>? put = null) =>
            Count(name, () =>
            {
                foreach (string item in Enumerable.Range(0, items).Select(static number => $"{number:d5}"))
                {
                    Array.ForEach(changes(item), change => Assert.Null(_world.As("root", change)));
                    if (put?.Invoke(item) is var (user, key))
                        Assert.Null(_world.As(user, AuthMachine.Put(key)));
                }
            });

        private void Count(string operation, Action run)
        {
            (long accesses, long bytes) = (PageAccesses.OnThisThread, GC.GetAllocatedBytesForCurrentThread());
            run();
            _work.Add($"{operation}, bytes", GC.GetAllocatedBytesForCurrentThread() - bytes);
            // The first level of a tree can cost nothing.
            _work.Add($"{operation}, accesses", items + PageAccesses.OnThisThread - accesses);
        }
    }
}
