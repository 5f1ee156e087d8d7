using EtcdNet.Cli.Commands;
using EtcdNet.Cli.Undo;
using EtcdNet.Core.Tests.Backups;
using EtcdNet.Operations.Backups;
using EtcdNet.Operations.Migration;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Storage.Progress;
using EtcdNet.Testing;
using Google.Protobuf;
using TempDirectory = EtcdNet.Testing.Processes.TempDirectory;

namespace EtcdNet.Host.Tests.Backups;

/// <summary>
/// Runs revert and snapshot restore on random mixtures of the files of three members that are cut off and restarted,
/// and of another cluster with the same ID. The expected states come from a dictionary that receives the same writes.
/// </summary>
public sealed class DamagedBackupsTests(ITestOutputHelper output)
{
    private const int Steps = 48;
    private const ulong OwnHistory = 0xa, ForeignHistory = 0xb;

    private readonly List<Moment> _moments = [];
    private readonly SortedDictionary<string, string> _model = new(StringComparer.Ordinal);
    private readonly List<InternalRaftRequest> _log = [];
    private readonly List<KeyValuePair<string, byte[]>[]> _folders = [];
    private string _endpoint = "";

    [Fact]
    public async Task Every_revert_and_restore_gives_the_requested_state_or_writes_nothing()
    {
        int seed = TestSeed.Next();
        int rounds = Soak.Size("ETCDNET_DAMAGED_BACKUPS", 60, soak: 600);
        int successes = 0;
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        await using EtcdMember live = await EtcdMember.StartAsync();
        _endpoint = live.ClientUrl;
        await RecordAsync(random);
        for (int round = 0; round < rounds; round++)
        {
            if (round == rounds / 2)
                await ClientAsync("compaction", $"{await HeaderAsync("revision")}");
            using var folder = new TempDirectory();
            bool isIntact = round % 6 == 0;
            foreach ((string name, byte[] bytes) in isIntact ? _folders[..3].SelectMany(all => all) : Mix(random))
                await File.WriteAllBytesAsync(folder.At(name), bytes);
            Moment moment = _moments[random.Next(_moments.Count - 2)];
            string target = random.Next(4) == 0 ? $"--to-revision={moment.Revision}" : $"--to-time={moment.Time:o}";
            output.WriteLine($"round {round}: {target}, revision {moment.Revision}");
            bool isRestored = await Task.Run(() => Restore(folder.Path, target, moment));
            bool isReverted = await RevertAsync(folder.Path, target, moment);
            Assert.True(!isIntact || (isRestored && isReverted), "the intact files of all members were refused");
            if (isIntact)
                Assert.Equal(moment.Keys, await DumpAsync(folder.Path, target));
            successes += isRestored ? 1 : 0;
        }
        output.WriteLine($"{successes} of {rounds} restores succeeded");
        Assert.InRange(successes, rounds / 4, rounds * 9 / 10);
    }

    [Fact]
    public async Task A_source_empties_a_prefix_only_if_it_shares_a_key_or_the_revision_is_given()
    {
        await using EtcdMember live = await EtcdMember.StartAsync();
        _endpoint = live.ClientUrl;
        using var folder = new TempDirectory();
        await ClientAsync("snapshot", "save", folder.At("empty.db"));
        await ClientAsync("put", "other", "1");
        await ClientAsync("snapshot", "save", folder.At("own.db"));
        // These keys sort first and could fill the sample.
        var keys = Enumerable.Range(0, 300).Select(static i => $$"""{"key":"/{{i}}","value":"1"}""");
        await File.WriteAllTextAsync(folder.At("dump"), $$"""{"keys":[{{string.Join(',', keys)}}]}""");
        await ClientAsync("load", folder.At("dump"));

        Assert.Equal(1, (await RunAsync(WithEndpoint("revert", "/", "--source", folder.At("empty.db"), "--yes"))).Code);
        await ClientAsync("revert", "/", "--source", folder.At("empty.db"), "--to-revision=1", "--dry-run");
        await ClientAsync("revert", "", "--all-keys", "--source", folder.At("own.db"), "--dry-run");
        await ClientAsync("revert", "/", "--source", folder.At("own.db"), "--yes");
        Assert.Equal("other\n1\n", await ClientAsync("get", "--prefix", ""));
    }

    [Fact]
    public async Task Only_the_first_rejected_keys_are_listed()
    {
        await using EtcdMember live = await EtcdMember.StartAsync();
        _endpoint = live.ClientUrl;
        using var folder = new TempDirectory();
        var keys = Enumerable.Range(0, 30).Select(static i => $$"""{"key":"/{{i}}","value":"1"}""");
        await File.WriteAllTextAsync(folder.At("dump"), $$"""{"keys":[{{string.Join(',', keys)}}]}""");
        await ClientAsync("user", "add", "root:r");
        await ClientAsync("user", "add", "app:a");
        await ClientAsync("auth", "enable");

        using var error = new StringWriter();
        var terminal = new CommandTerminal(new Dictionary<string, string>(), TextReader.Null, TextWriter.Null, error);
        string[] load = WithEndpoint("load", folder.At("dump"), "--user=app:a");
        Assert.Equal(1, await CommandRunner.RunAsync(load, terminal));
        Assert.Equal(20, error.ToString().AsSpan().Count("Rejected /"));
        Assert.Contains("the cluster rejected: 30.", error.ToString(), StringComparison.Ordinal);
    }

    /// <summary>Selects some folders, and removes and truncates some of their files.</summary>
    private IEnumerable<KeyValuePair<string, byte[]>> Mix(Random random)
    {
        int first = random.Next(_folders.Count), odds = random.Next(5, 30);
        var selected = _folders.Where((_, i) => i == first || random.Next(5) == 0);
        foreach ((string name, byte[] bytes) in selected.SelectMany(static files => files))
        {
            if (random.Next(odds) is > 0 and var fate)
                yield return new(name, fate == 1 ? bytes[..random.Next(bytes.Length)] : bytes);
        }
    }

    private bool Restore(string folder, string target, Moment moment)
    {
        using var restored = new BackupKeys();
        try
        {
            var store = restored.Open(folder, new ProgressMeter(), plan =>
            {
                (int code, _) = RunAsync(
                    "snapshot", "restore", folder, target, $"--history={OwnHistory:x16}",
                    "--bump-revision=0", "--data-dir", plan.DataDirectory).GetAwaiter().GetResult();
                Assert.Equal(Directory.Exists(Path.Combine(plan.DataDirectory, "member")) ? 0 : 1, code);
                if (code != 0)
                    throw new OperationCanceledException();
            });
            RangeRequest all = KeyScan.First(ByteString.CopyFromUtf8("/"), 0);
            all.Limit = 0;
            var keys = store.Range(all).Kvs.Select(pair => $"{pair.Key.ToStringUtf8()}\n{pair.Value.ToStringUtf8()}\n");
            Assert.Equal((moment.Revision, moment.Keys), (store.CurrentRevision, string.Concat(keys)));
            return true;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    private async Task<string> DumpAsync(string folder, string target)
    {
        string text = await ClientAsync("dump", "/", "--source", folder, target);
        using var dump = System.Text.Json.JsonDocument.Parse(text);
        return string.Concat(dump.RootElement.GetProperty("keys").EnumerateArray()
            .Select(static pair => $"{pair.GetProperty("key")}\n{pair.GetProperty("value")}\n"));
    }

    private async Task<bool> RevertAsync(string folder, string target, Moment moment)
    {
        ulong before = await HeaderAsync("revision");
        (int code, _) = await RunAsync(WithEndpoint("revert", "/", "--source", folder, target, "--yes"));
        if (code == 0)
            Assert.Equal(moment.Keys, await ClientAsync("get", "--prefix", "/"));
        else
            Assert.Equal((1, before), (code, await HeaderAsync("revision")));
        return code == 0;
    }

    /// <summary>Writes to the live member, the model and the archiving members. One of those is always out.</summary>
    private async Task RecordAsync(Random random)
    {
        ulong cluster = await HeaderAsync("cluster_id");
        BackupWorld Create(string name, ulong history) =>
            new() { WithLog = true, Writer = new BackupOwner(name, cluster), History = history };
        await using BackupWorld a = Create("a", OwnHistory), b = Create("b", OwnHistory), c = Create("c", OwnHistory);
        await using BackupWorld foreign = Create("a", ForeignHistory);
        BackupWorld[] worlds = [a, b, c, foreign];
        // Every world begins with this write.
        await ClientAsync("put", "k", new string('\0', 10));
        await ClientAsync("put", "name", "own");
        _log.Add(Put("name", "own"));
        foreign.Apply(Put("name", "foreign"));
        await Task.WhenAll(worlds.Select(static world => world.StartAsync()));
        BackupWorld absent = a;
        for (int step = 0; step < Steps; step++)
        {
            if (random.Next(6) == 0)
                absent = worlds[random.Next(3)];
            if (random.Next(4) > 0 || step == Steps - 1)
                await WriteAsync($"/{random.Next(6)}", $"v{step}", mayDelete: random.Next(3) == 0);
            foreign.Apply(Put($"/{random.Next(6)}", "foreign"));
            // A long step is an idle period with a backup at its end.
            TimeSpan length = TimeSpan.FromSeconds(step % 16 == 10 ? 3600 : 3);
            string keys = string.Concat(_model.Select(static pair => $"{pair.Key}\n{pair.Value}\n"));
            _moments.Add(new Moment(a.Time.GetUtcNow() + (length / 2), _log.Count + 2, keys));
            foreach (BackupWorld world in worlds)
                await StepAsync(world, length, world == absent, random);
        }
        foreach (BackupWorld world in worlds)
        {
            await world.CopyAsync();
            _folders.Add([.. world.Target.Files.OrderBy(static file => file.Key, StringComparer.Ordinal)]);
        }
    }

    private async Task StepAsync(BackupWorld world, TimeSpan length, bool isAbsent, Random random)
    {
        // An absent member may still receive old entries, and archive them at the current time.
        int count = world.History == ForeignHistory ? 0 : !isAbsent ? int.MaxValue : random.Next(3) / 2;
        foreach (InternalRaftRequest request in _log.Skip((int)world.Revision - 2).Take(count))
            world.Apply(request);
        await world.MarkAsync(isCutOff: isAbsent);
        await world.PassAsync(length);
        await world.MarkAsync(isCutOff: isAbsent);
        if (isAbsent && random.Next(5) == 0)
        {
            await world.Archive.CopyAsync(isFinal: true, CancellationToken.None);
            await world.StartAsync();
        }
        else if (random.Next(3) == 0)
        {
            await world.CopyAsync();
        }
    }

    private async Task WriteAsync(string key, string value, bool mayDelete)
    {
        if (mayDelete && _model.Remove(key))
        {
            _log.Add(new() { DeleteRange = new() { Key = ByteString.CopyFromUtf8(key) } });
            await ClientAsync("del", key);
        }
        else
        {
            _log.Add(Put(key, _model[key] = value));
            await ClientAsync("put", key, value);
        }
    }

    private static InternalRaftRequest Put(string key, string value) =>
        new() { Put = new() { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8(value) } };

    private async Task<ulong> HeaderAsync(string field)
    {
        using var json = System.Text.Json.JsonDocument.Parse(await ClientAsync("get", "none", "-w", "json"));
        return json.RootElement.GetProperty("header").GetProperty(field).GetUInt64();
    }

    private string[] WithEndpoint(params string[] words) =>
        [.. words, "--endpoints", _endpoint, "--dial-timeout=1m", "--command-timeout=1m"];

    private async Task<string> ClientAsync(params string[] words)
    {
        (int code, string text) = await RunAsync(WithEndpoint(words));
        Assert.Equal(0, code);
        return text;
    }

    private async Task<(int Code, string Output)> RunAsync(params string[] words)
    {
        using var bytes = new MemoryStream();
        using var text = new StreamWriter(bytes) { AutoFlush = true, NewLine = "\n" };
        using var error = new StringWriter();
        var terminal = new CommandTerminal(new Dictionary<string, string>(), TextReader.Null, text, error);
        int code = await CommandRunner.RunAsync(words, terminal with { RawOutput = bytes });
        if (code != 0)
            output.WriteLine($"  {words[0]}: {error.ToString().Split("Error: ")[^1].TrimEnd()}");
        return (code, System.Text.Encoding.UTF8.GetString(bytes.ToArray()));
    }

    private sealed record Moment(DateTimeOffset Time, long Revision, string Keys);
}
