using System.Text.Json;
using EtcdNet.Cli.Commands;
using EtcdNet.Core.Tests.Backups;
using EtcdNet.Operations.Backups;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Protocol.Raftpb;
using EtcdNet.StateMachine.Cluster;
using Google.Protobuf;
using Member = EtcdNet.StateMachine.Cluster.Member;
using TempDirectory = EtcdNet.Testing.Processes.TempDirectory;

namespace EtcdNet.Host.Tests.Backups;

/// <summary>
/// Restores a cluster whose voters a, b and c have their own backup directories. It also has a learner, a voter that
/// never started, and a removed member. In the texts, ~ is the test's directory.
/// </summary>
public sealed class RestoreEvidenceTests : IAsyncLifetime
{
    private const string A = "a=http://127.0.0.1:1", B = "b=http://127.0.0.1:2", C = "c=http://127.0.0.1:3";
    private const string Voters = $"{A},{B},{C}";
    private const string Claim = " --expect-latest";

    private readonly TempDirectory _directory = new();
    private readonly BackupWorld[] _worlds = [Create("a"), Create("b"), Create("c")];
    private int _restores;

    public async ValueTask InitializeAsync()
    {
        foreach (BackupWorld world in _worlds)
            await world.StartAsync();
        Array.ForEach(_worlds, static world => world.Put());
    }

    public async ValueTask DisposeAsync()
    {
        foreach (BackupWorld world in _worlds)
            await world.DisposeAsync();
        _directory.Dispose();
    }

    [Theory]
    [InlineData("key")]
    [InlineData("role")]
    [InlineData("only a later backup")]
    [InlineData("damaged log")]
    public async Task A_member_with_later_writes_stops_unless_the_earlier_state_is_chosen(string later)
    {
        BackupWorld b = _worlds[1];
        await b.CopyAsync();
        string[] earlier = [.. b.Target.Files.Keys];
        if (later == "role")
            b.Apply(new() { AuthRoleAdd = new AuthRoleAddRequest { Name = "reader" } });
        else
            b.Put();
        if (later == "only a later backup")
            await b.PassAsync(BackupWorld.Hour);
        await SaveAsync();
        if (later == "damaged log")
            await File.WriteAllTextAsync(_directory.At($"b/{b.Target.Files.Keys.Except(earlier).Single()}"), "");
        if (later == "only a later backup")
            Array.ForEach(earlier, name => File.Delete(_directory.At($"b/{name}")));

        Result first = await RestoreAsync(0, "~/a");
        Assert.Contains("Warning: ~/a has no backups of b, c. Theirs may have writes after revision 3", first.Error);
        Assert.EndsWith($"{Claim} --bump-revision 1999999997 --mark-compacted", first.Flags);
        Result second = await RestoreAsync(1, $"~/b {first.Flags}");
        Assert.Matches(@"revision 3 \(entry \d+\) is not the latest state: b\.h\S+ has later writes", second.Error);
        Assert.Contains("stop the members that are already restored", second.Error);

        string unclaimed = first.Flags.Replace(Claim, "", StringComparison.Ordinal);
        Result chosen = await RestoreAsync(0, $"~/all {unclaimed}");
        Assert.Equal(unclaimed, chosen.Flags);
        Assert.DoesNotContain("no backups", chosen.Error);
        Result together = await RestoreAsync(0, "~/all");
        Assert.StartsWith($"Restored revision {b.Revision} ", together.Output);
        Assert.DoesNotContain("Warning", together.Error);
        Assert.Equal(together.Flags, (await RestoreAsync(0, $"~/all {together.Flags}")).Flags);
        Assert.Contains("copy those to this host", (await RestoreAsync(1, $"~/a {together.Flags}")).Error);
    }

    [Fact]
    public async Task Later_elections_and_other_histories_are_not_later_writes()
    {
        _worlds[1].ApplyEmpty();
        await _worlds[1].CopyAsync();
        _worlds[1].ApplyEmpty();
        await SaveAsync();
        var other = new BackupName("b", DateTimeOffset.UnixEpoch, 0xc7, Sequence: 1, Revision: 2) { History = 0xb };
        await File.WriteAllTextAsync(_directory.At($"b/{other}"), "");
        await File.WriteAllTextAsync(_directory.At($"b/{other with { Sequence = 2, Revision = 9 }}"), "");

        Result first = await RestoreAsync(0, "~/a");
        Assert.Equal(first.Flags, (await RestoreAsync(0, $"~/b {first.Flags}")).Flags);
        Assert.DoesNotContain("Warning", (await RestoreAsync(0, $"~/c {first.Flags}")).Error);
        Assert.Contains("no backups of a, c.", (await RestoreAsync(0, $"~/b --history {0xa:x16}")).Error);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_outdated_copy_of_the_members_backups_is_restored_only_on_request(bool wasRestoredSince)
    {
        await SaveAsync();
        Directory.Move(_directory.At("all"), _directory.At("old"));
        string file = $"initial-cluster: {Voters}\nbackup-dir: {_directory.At("a")}";
        BackupName first = _worlds[0].Target.Files.Keys.Select(BackupName.Parse).OfType<BackupName>().First();
        BackupName later = first with { Sequence = first.Sequence + 1, Time = first.Time + BackupWorld.Hour };
        // Neither a later backup of the same state nor another cluster's backup makes the copy outdated.
        await File.WriteAllTextAsync(_directory.At($"a/{later}"), "");
        await File.WriteAllTextAsync(_directory.At($"a/{later with { Member = "x", Cluster = 9 }}"), "");
        await RestoreAsync(0, "~/old", file);
        File.Delete(_directory.At($"a/{later}"));
        if (wasRestoredSince)
        {
            await File.WriteAllTextAsync(_directory.At($"a/{later with { History = 0xb, Cluster = 0xc8 }}"), "");
        }
        else
        {
            _worlds[0].Put();
            await _worlds[0].PassAsync(BackupWorld.Hour);
            await SaveAsync();
            Assert.StartsWith("Restored revision 4 ", (await RestoreAsync(0, "~/all", file)).Output);
        }

        string advice = wasRestoredSince ? $"add --history {0xa:x16}" : "add --allow-incomplete";
        Assert.Contains(advice, (await RestoreAsync(1, "~/old", file)).Error);
        await RestoreAsync(1, "~/old --bump-revision 0", file);
        await RestoreAsync(wasRestoredSince ? 0 : 1, $"~/old --history {0xa:x16}", file);
        await RestoreAsync(0, "~/old --to-revision 3", file);
        Assert.StartsWith("Restored revision 3 ", (await RestoreAsync(0, "~/old --allow-incomplete", file)).Output);
    }

    [Fact]
    public async Task A_chosen_revision_or_member_makes_no_claim()
    {
        _worlds[1].Put();
        await SaveAsync();

        Result revision = await RestoreAsync(0, "~/a --to-revision 3");
        Assert.DoesNotContain(Claim, revision.Flags);
        Assert.EndsWith(" --bump-revision 0", (await RestoreAsync(0, "~/a --to-revision 3 --bump-revision 0")).Flags);
        Assert.DoesNotContain("Warning", revision.Error);
        Result member = await RestoreAsync(0, "~/all --member a");
        Assert.DoesNotContain(Claim, member.Flags);
        Assert.Contains("Warning: --member excludes b.h", member.Error);
        Assert.DoesNotContain("Warning", (await RestoreAsync(0, "~/all --member b")).Error);
        Assert.Contains("no backups of b, c.", (await RestoreAsync(0, "~/a --member a")).Error);
        Assert.Contains("requires --to-index", (await RestoreAsync(2, $"~/a --to-revision 3{Claim}")).Error);
    }

    [Theory]
    [InlineData(false, $"{C},{A},{B}")]
    [InlineData(false, $"{Voters},learner=http://127.0.0.1:4,new=http://127.0.0.1:5")]
    [InlineData(true, $"{A},{B},c=http://127.0.0.1:9")]
    [InlineData(true, $"{A},{B},d=http://127.0.0.1:3")]
    [InlineData(true, A)]
    [InlineData(true, $"{Voters},removed=http://127.0.0.1:6")]
    public async Task Another_member_list_is_a_warning(bool differs, string cluster)
    {
        await SaveAsync();
        foreach (string source in new[] { "~/all", Directory.GetFiles(_directory.At("a"), "*.db").Single() })
        {
            Result result = await RestoreAsync(0, source, $"initial-cluster: {cluster}");
            Assert.DoesNotContain("initial-cluster", result.Output);
            Assert.Equal(differs, result.Error.Contains("Warning", StringComparison.Ordinal));
            Assert.Equal(differs, result.Error.Contains(
                "Warning: initial-cluster in ~/member.yml differs from the members in the backup.\n"
                + $"In the backup: {Voters}\nRestored with: {cluster}\n",
                StringComparison.Ordinal));
        }
    }

    [Fact]
    public async Task The_warning_names_the_flag_and_spares_the_first_member_of_a_joining_cluster()
    {
        await SaveAsync();
        string alone = $"~/all --initial-cluster {A}";
        Assert.Contains("Warning: --initial-cluster differs", (await RestoreAsync(0, alone)).Error);
        Assert.DoesNotContain("Warning", (await RestoreAsync(0, alone, "etcdnet-join: http://127.0.0.1:1")).Error);
    }

    private static BackupWorld Create(string name)
    {
        var world = new BackupWorld { WithLog = true, Writer = new BackupOwner(name, 0xc7), History = 0xa };
        string[] names = ["a", "b", "c", "learner", "", "removed"];
        foreach ((int i, string known) in names.Index())
        {
            var member = new Member
            {
                Id = (ulong)i + 1, Name = known, PeerUrls = [$"http://127.0.0.1:{i + 1}"], IsLearner = i == 3,
            };
            world.ChangeMembers(new ConfChange
            {
                Type = member.IsLearner ? ConfChangeType.ConfChangeAddLearnerNode : ConfChangeType.ConfChangeAddNode,
                NodeId = member.Id,
                Context = ByteString.CopyFrom(MemberJson.WriteContext(member, isPromote: false)),
            });
        }
        world.ChangeMembers(new ConfChange { Type = ConfChangeType.ConfChangeRemoveNode, NodeId = 6 });
        return world;
    }

    /// <summary>Writes each member's files to a directory with its name, and to the directory all.</summary>
    private async Task SaveAsync()
    {
        foreach (BackupWorld world in _worlds)
        {
            await world.CopyAsync();
            foreach (string folder in new[] { _directory.At(world.Writer.Member), _directory.At("all") })
            {
                Directory.CreateDirectory(folder);
                foreach ((string name, byte[] bytes) in world.Target.Files)
                    await File.WriteAllBytesAsync(Path.Combine(folder, name), bytes);
            }
        }
    }

    private async Task<Result> RestoreAsync(int expected, string arguments, string file = $"initial-cluster: {Voters}")
    {
        string data = _directory.At($"data{_restores++}");
        await File.WriteAllTextAsync(_directory.At("member.yml"), $"name: a\ndata-dir: {data}\n{file}\n"
            + "initial-advertise-peer-urls: http://127.0.0.1:1");
        using var output = new StringWriter { NewLine = "\n" };
        using var error = new StringWriter { NewLine = "\n" };
        int code = await CommandRunner.RunAsync(
            [
                .. $"snapshot restore {arguments} --config-file ~/member.yml".Split(' ')
                    .Select(word => word.Replace("~", _directory.Path, StringComparison.Ordinal)),
            ],
            new CommandTerminal(new Dictionary<string, string>(), TextReader.Null, output, error));
        Assert.True(code == expected, $"exit code {code}: {error}");
        Assert.Equal(code == 0, Directory.Exists(data));
        string messages = code == 0 ? string.Join('\n', WarningsIn(error.ToString())) : error.ToString();
        return new Result(output.ToString(), messages.Replace(_directory.Path, "~", StringComparison.Ordinal));
    }

    /// <summary>Returns the text of the warnings about members and their backups, which are JSON in a pipe.</summary>
    private static IEnumerable<string> WarningsIn(string log) =>
        from line in log.Split('\n', StringSplitOptions.RemoveEmptyEntries)
        where !line.Contains("belongs to root", StringComparison.Ordinal)
            && !line.Contains("Clients that cache revisions", StringComparison.Ordinal)
        let record = JsonElement.Parse(line)
        where record.TryGetProperty("details", out _) && record.GetProperty("level").GetString() == "warn"
        select $"Warning: {record.GetProperty("msg")}\n"
            + string.Join('\n', record.GetProperty("details").EnumerateArray());

    private sealed record Result(string Output, string Error)
    {
        public string Flags => Output.Split("other members with: ")[1].Trim();
    }
}
