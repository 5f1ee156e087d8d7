using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Errors;
using EtcdNet.StateMachine.Tests.Support;
using EtcdNet.Testing;
using Google.Protobuf;
using static EtcdNet.StateMachine.Tests.Auth.AuthRequests;

namespace EtcdNet.StateMachine.Tests.Auth;

/// <summary>Compares the indexes of users and roles with plain lists, which are searched key by key.</summary>
public sealed class AuthModelTests(ITestOutputHelper output)
{
    // In UTF-8 order, which differs from that of UTF-16 for the last two.
    private static readonly string[] s_roles = ["a", "ab", "b", "c", "d", "e", "root", "\uFFFD", "\U0001F600"];
    private static readonly string[] s_users = ["u", "v", "w"];
    private static readonly string[] s_bounds = ["\0", "a", "a\0", "a\0\0", "ab", "b", "b\0", "c", "d", "e", "f", "g"];

    // Every interval between bounds and their successors contains one of these keys.
    private static readonly string[] s_keys =
        [.. s_bounds.Append("").SelectMany(static key => (string[])[key, key + '\0'])];

    private readonly Dictionary<string, List<Entry>> _roles = [];
    private readonly Dictionary<string, HashSet<string>> _users = [];

    [Fact]
    public void Random_changes_give_the_state_and_the_decisions_of_the_model()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        for (int round = 0; round < 30; round++)
        {
            Machine machine = Start(random);
            int grantWeight = random.Next(1, 12);
            for (int step = 0; step < 200; step++)
            {
                AuthView before = machine.State.Auth.View;
                (InternalRaftRequest request, bool succeeds) = Change(random, grantWeight, before);
                Assert.Equal(succeeds, machine.Apply(request).Error is null);
                AuthView after = machine.State.Auth.View;
                Assert.Equal(Expected(after.Revision), AuthCodec.Write(after));
                Assert.InRange(after.MemoryBytes, 0, before.MemoryBytes + AuthMemory.GrowthOf(request, before));
                Compare(random, new AuthView(true, after.Revision, after.Tables));
                if (random.Next(20) > 0)
                    continue;
                machine = new Machine(machine.Backend, machine.Restartable());
                Assert.Equal(after.MemoryBytes, machine.State.Auth.View.MemoryBytes);
            }
        }
    }

    private static string Any(Random random, string[] items) => items[random.Next(items.Length)];

    private static string AnyEnd(Random random) => random.Next(4) == 0 ? "" : Any(random, s_bounds);

    private static byte[] Bytes(string text) => Machine.Bytes(text).ToByteArray();

    private static bool Contains(string begin, string end, string key) => end switch
    {
        "" => key == begin,
        "\0" => string.CompareOrdinal(key, begin) >= 0,
        _ => string.CompareOrdinal(key, begin) >= 0 && string.CompareOrdinal(key, end) < 0,
    };

    private static bool IsVoid((string Role, Entry Entry) held) => held.Role == "\uFFFD" || held.Entry.Key.Length == 0;

    /// <summary>Loads a state with the empty keys and empty ranges that old etcd releases could store.</summary>
    private Machine Start(Random random)
    {
        _users.Clear();
        foreach (string role in s_roles)
        {
            _roles[role] = [.. ((string[])["", "c"]).Where(_ => random.Next(4) == 0)
                .Select(key => new Entry((PermissionType)random.Next(3), key, AnyEnd(random)))];
        }
        foreach (string user in s_users)
            _users[user] = [.. s_roles.Where(role => role != "root" && random.Next(3) == 0)];
        var machine = new Machine();
        machine.State.Auth.Adopt(AuthCodec.Read(Expected(1)));
        return machine;
    }

    /// <summary>Changes the model, and returns the request for that and whether it must succeed.</summary>
    private (InternalRaftRequest, bool) Change(Random random, int grantWeight, AuthView auth)
    {
        (string user, string role) = (Any(random, s_users), Any(random, s_roles));
        var entry = new Entry((PermissionType)random.Next(4), Any(random, s_bounds), AnyEnd(random));
        List<Entry>? entries = _roles.GetValueOrDefault(role);
        HashSet<string>? held = _users.GetValueOrDefault(user);
        switch (random.Next(17 + (2 * grantWeight)))
        {
            case 0:
                return (DeleteUser(user), _users.Remove(user));
            case 1:
                foreach (HashSet<string> roles in entries is null ? [] : _users.Values.ToArray())
                    roles.Remove(role);
                return (DeleteRole(role), _roles.Remove(role));
            case < 5:
                return (AddUser(user), _users.TryAdd(user, []));
            case < 8:
                return (AddRole(role), _roles.TryAdd(role, []));
            case < 9:
                return (RevokeRole(user, role), held?.Remove(role) == true);
            case < 14:
                bool exists = held is not null && (entries is not null || role == "root");
                if (exists)
                    held!.Add(role);
                return (GrantRole(user, role), exists);
            case < 17:
                entry = entries is { Count: > 0 } && random.Next(4) > 0 ? entries[random.Next(entries.Count)] : entry;
                return (Forbid(role, entry.Key, entry.End), entries?.RemoveAll(entry.HasRangeOf) > 0);
            default:
                Assert.Equal(
                    entry.Permission.LeavesWiderAccess(entries?.Select(static old => old.Permission) ?? []),
                    auth.LeavesWiderAccess(role, entry.Permission));
                return (Permit(role, entry.Key, entry.End, entry.Type), entries is not null && entry.AddTo(entries));
        }
    }

    private AuthState Expected(ulong revision)
    {
        var state = new AuthState { Revision = revision };
        foreach (string name in s_users.Where(_users.ContainsKey))
        {
            state.Users.Add(new Protocol.Authpb.User
            {
                Name = ByteString.CopyFromUtf8(name), Password = Machine.Bytes("hash"), Options = new(),
                Roles = { s_roles.Where(_users[name].Contains) },
            });
        }
        foreach (string name in s_roles.Where(_roles.ContainsKey))
        {
            state.Roles.Add(new Protocol.Authpb.Role
            {
                Name = ByteString.CopyFromUtf8(name),
                KeyPermission = { _roles[name].Select(static entry => AuthCodec.Write(entry.Permission)) },
            });
        }
        return state;
    }

    private void Compare(Random random, AuthView auth)
    {
        foreach ((string user, HashSet<string> roles) in _users)
        {
            var caller = new Caller(user, auth.Revision);
            bool isRoot = roles.Contains("root");
            (string Role, Entry Entry)[] held = [.. s_roles.Where(roles.Contains).SelectMany(
                role => _roles.GetValueOrDefault(role, []).Select(entry => (role, entry)))];
            Assert.Equal(!isRoot && held.Any(IsVoid), auth.HasVoidPermissions(user));
            List<(byte[] Begin, byte[]? End)> readable = auth.ReadableBy(caller);
            Assert.All(s_keys, key => Assert.Equal(
                isRoot || Allows(Usable(PermissionType.Read, keepsVoid: false), key, ""),
                readable.Any(part => Bytes(key).AsSpan().SequenceCompareTo(part.Begin) >= 0
                    && (part.End is null || Bytes(key).AsSpan().SequenceCompareTo(part.End) < 0))));
            for (int i = 0; i < 6; i++)
            {
                (string key, string end) = (Any(random, s_keys), AnyEnd(random));
                (var access, bool keepsVoid) = ((PermissionType)random.Next(2), random.Next(2) == 0);
                AuthView view = keepsVoid ? auth.ForEntries : auth;
                Exception? error = Record.Exception(access == PermissionType.Read
                    ? () => view.CheckRead(caller, Bytes(key), Bytes(end))
                    : (Action)(() => view.CheckWrite(caller, Bytes(key), Bytes(end))));
                bool isAllowed = isRoot || Allows(Usable(access, keepsVoid), key, end);
                Assert.Equal(isAllowed ? null : EtcdError.PermissionDenied.Message, error?.Message);
            }

            Entry[] Usable(PermissionType access, bool keepsVoid) =>
            [
                .. held.Where(one => keepsVoid || !IsVoid(one)).Select(static one => one.Entry)
                    .Where(entry => entry.Type == access || entry.Type == PermissionType.ReadWrite),
            ];
        }
    }

    private static bool Allows(Entry[] entries, string key, string end)
    {
        if (!Contains(key, end, key))
        {
            return new PermissionTree(entries.Select(static entry => new PermissionEntry("r", 0, entry.Permission)))
                .Allows(Bytes(key), Bytes(end));
        }
        return s_keys.Where(one => Contains(key, end, one))
            .All(one => entries.Any(entry => Contains(entry.Key, entry.End, one)));
    }

    private sealed record Entry(PermissionType Type, string Key, string End)
    {
        public Permission Permission => new(Type, Bytes(Key), Bytes(End));

        public bool HasRangeOf(Entry other) => (Key, End) == (other.Key, other.End);

        /// <summary>Grants this permission as etcd does. Returns false if its range is empty.</summary>
        public bool AddTo(List<Entry> entries)
        {
            if (!Contains(Key, End, Key))
                return false;
            if (entries.FindIndex(old => old.Key == Key) is >= 0 and var first && HasRangeOf(entries[first]))
                entries[first] = this;
            else
                entries.Insert(entries.Count(old => string.CompareOrdinal(old.Key, Key) <= 0), this);
            return true;
        }
    }
}
