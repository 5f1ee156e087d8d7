using System.Text;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.StateMachine.Auth;
using EtcdNet.StateMachine.Inspection;
using EtcdNet.StateMachine.Tests.Auth;
using EtcdNet.StateMachine.Tests.Support;
using EtcdNet.Testing;
using Google.Protobuf;
using AccessType = EtcdNet.Protocol.Authpb.Permission.Types.Type;

namespace EtcdNet.StateMachine.Tests.Inspection;

/// <summary>Tests listing folders and keys, and searching them.</summary>
public sealed class KeyBrowserTests(ITestOutputHelper output)
{
    [Fact]
    public void Pages_of_random_stores_list_exactly_the_keys_that_the_caller_may_read()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        for (int round = 0; round < 20; round++)
        {
            var store = new AuthMachine();
            for (int i = 0; i < 6; i++)
            {
                string key = RandomKey(random, 3), end = RandomKey(random, 3);
                bool isRange = string.CompareOrdinal(key, end) < 0;
                store.Grant("b", i % 3 == 0 ? AccessType.Write : AccessType.Read, key, isRange ? end : "");
            }
            for (int i = 0; i < 600; i++)
            {
                string key = RandomKey(random, 6);
                string first = key[..1];
                Assert.Null(
                    store.As("root", i % 100 == 99 ? AuthMachine.Delete(first, first + "c") : AuthMachine.Put(key)));
            }
            foreach (string prefix in (string[])["", "\u00ff", "b/", RandomKey(random, 2), RandomKey(random, 3)])
            {
                Compare(store, "bob", prefix, random.Next(1, 9));
                Compare(store, "root", prefix, random.Next(1, 9));
            }
        }
    }

    [Fact]
    public void A_page_of_huge_keys_is_shortened()
    {
        var machine = new Machine();
        for (int i = 0; i < 3; i++)
            machine.Put(i + new string('k', 600_000));
        KeySelection all = KeySelection.Of(default, AuthView.Initial, Caller.Anonymous);
        BrowseResponse page = KeyBrowser.Browse(machine.Store, all, new BrowseRequest());
        Assert.Equal((2, true), (page.Entries.Count, page.More));
        SearchResponse found = KeySearch.Run(machine.Store, all, new SearchRequest(), default);
        Assert.Equal((2, 3L), (found.Entries.Count, found.Total));
    }

    [Fact]
    public void A_search_lists_the_latest_deletions_since_the_compaction()
    {
        var machine = new Machine();
        string[] names = [.. Enumerable.Range(0, 300).Select(static n => $"Key{n * 7 % 300}")];
        foreach (string name in names)
            machine.Put(name);
        long[] revisions = [.. names.Select(name => machine.Delete(name).Header.Revision)];
        machine.Put(names[^1]);
        Assert.Null(machine.Compact(revisions[9], physically: false));
        KeySelection all = KeySelection.Of(default, AuthView.Initial, Caller.Anonymous);
        var request = new SearchRequest { Text = Machine.Bytes("kE"), Deleted = true };
        SearchResponse found = KeySearch.Run(machine.Store, all, request, default);
        Assert.Equal(289, found.Total);
        Assert.Equal(
            names.Zip(revisions).Reverse().Skip(1).Take(200),
            found.Entries.Select(static entry => (entry.Name.ToStringUtf8(), entry.ModRevision)));
    }

    [Fact]
    public void A_search_finds_any_part_of_a_key_in_any_case_and_as_bytes()
    {
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        // The cases of some of these letters differ in length.
        string[][] letters =
        [
            ["a", "A"], ["\u00e9", "\u00c9"], ["\u0436", "\u0416"], ["\u03c3", "\u03c2", "\u03a3"],
            ["\u00df", "\u1e9e"], ["\u2c65", "\u023a"], ["\U00010428", "\U00010400"],
        ];
        KeySelection all = KeySelection.Of(default, AuthView.Initial, Caller.Anonymous);
        for (int round = 0; round < 100; round++)
        {
            string[][] word = random.GetItems(letters, random.Next(1, 9));
            byte[] key = [0xff, .. Spell(word), 0xc3];
            var machine = new Machine();
            machine.Put(Encoding.Latin1.GetString(key));
            Assert.Equal(1, Count(Spell(word[random.Next(word.Length)..])));
            Assert.Equal(1, Count(key[random.Next(key.Length)..]));
            Assert.Equal(0, Count(Spell([.. word, letters[1]])));

            long Count(byte[] text) =>
                KeySearch.Run(machine.Store, all, new() { Text = ByteString.CopyFrom(text) }, default).Total;
        }

        byte[] Spell(string[][] word) =>
            Encoding.UTF8.GetBytes(string.Concat(word.Select(cases => cases[random.Next(cases.Length)])));
    }

    private static string RandomKey(Random random, int lengthMax) =>
        new(random.GetItems<char>("\0/0abc\u00ff/", random.Next(1, lengthMax + 1)));

    private static void Compare(AuthMachine store, string user, string prefix, int limit)
    {
        AuthView auth = store.Auth.View;
        var caller = new Caller(user, auth.Revision);
        User account = auth.UserOf(user)!;
        var permissions = new UserPermissions(auth.Tables, account, keepsVoid: false);
        var expected = new List<BrowseEntry>();
        var matches = new List<BrowseEntry>();
        foreach (Protocol.Mvccpb.KeyValue pair in store.Machine.Range("\0", "\0").Kvs)
        {
            string key = pair.Key.ToString(Encoding.Latin1);
            if (!key.StartsWith(prefix, StringComparison.Ordinal)
                || !(account.IsRoot || permissions.Covers(PermissionType.Read, pair.Key.Span, default)))
                continue;
            if (key.Contains('a', StringComparison.Ordinal))
                matches.Add(new BrowseEntry { Name = pair.Key, ModRevision = pair.ModRevision });
            int slash = key.IndexOf('/', prefix.Length);
            if (slash < 0)
                expected.Add(new BrowseEntry { Name = pair.Key, ModRevision = pair.ModRevision });
            else if (expected is [.., { IsFolder: true } last] && last.Name == Machine.Bytes(key[..(slash + 1)]))
                last.Keys++;
            else
                expected.Add(new BrowseEntry { Name = Machine.Bytes(key[..(slash + 1)]), IsFolder = true, Keys = 1 });
        }
        var request = new BrowseRequest { Prefix = Machine.Bytes(prefix), Limit = limit };
        KeySelection keys = KeySelection.Of(request.Prefix.Memory, auth, caller);
        Assert.Equal(
            new SearchResponse { Entries = { matches.Take(200) }, Total = matches.Count },
            KeySearch.Run(store.Machine.Store, keys, new SearchRequest { Text = Machine.Bytes("A") }, default));
        for (int listed = 0; ; listed += limit)
        {
            BrowseResponse page = KeyBrowser.Browse(store.Machine.Store, keys, request);
            Assert.Equal(expected.Skip(listed).Take(limit), page.Entries);
            Assert.Equal(listed + limit < expected.Count, page.More);
            if (!page.More)
                return;
            (request.After, request.AfterIsFolder) = (page.Entries[^1].Name, page.Entries[^1].IsFolder);
        }
    }
}
