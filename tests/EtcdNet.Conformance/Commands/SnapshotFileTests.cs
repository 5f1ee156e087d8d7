using EtcdNet.Conformance.Maintenance;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Commands;

/// <summary>Tests the output of the snapshot commands for valid and damaged files.</summary>
public sealed class SnapshotFileTests : IDisposable
{
    private static readonly string[] s_forms = ["simple", "json", "table", "fields"];
    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Status_is_that_of_etcdutl_to_the_byte(bool ofEtcd)
    {
        ServerTarget.RequireEtcdNet();
        var files = new List<string>();
        await using (ServerProcess server = await ServerProcess.StartAsync(ofEtcd ? ServerTarget.Oracle : ServerTarget.EtcdNet))
        {
            using var client = new EtcdClient(server.ClientUrl);
            await SaveAsync("fresh.db");
            await ServerContents.FillAsync(client, new Random(TestSeed.Next()), keys: 300, txns: 10);
            await SaveAsync("full.db");

            async Task SaveAsync(string name)
            {
                files.Add(_directory.At(name));
                await EtcdNetCommand.SucceedAsync("snapshot", "save", files[^1], "--endpoints", server.Endpoint);
            }
        }
        if (!ofEtcd)
        {
            files.Add(_directory.At("8k.db"));
            OtherPageSize.Rewrite(files[^2], files[^1]);
        }
        foreach (string file in files)
        {
            foreach (string form in s_forms)
            {
                CommandResult expected = await Command.RunAsync(EtcdNetCommand.EtcdUtl, ["snapshot", "status", file, "-w", form]);
                Assert.True(expected.ExitCode == 0, expected.Error);
                Assert.Equal(expected.Output, await EtcdNetCommand.SucceedAsync("snapshot", "status", file, "-w", form));
            }
            Assert.Contains("is valid", await EtcdNetCommand.SucceedAsync("snapshot", "verify", file), StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task A_file_with_pages_of_another_size_is_restored()
    {
        ServerTarget.RequireEtcdNet();
        await using ServerProcess server = await ServerProcess.StartAsync();
        using var client = new EtcdClient(server.ClientUrl);
        (long compacted, long last) = await ServerContents.FillAsync(client, new Random(TestSeed.Next()), keys: 300, txns: 10);
        string expected = await ServerContents.ReportAsync(client, compacted + 1, last);
        await EtcdNetCommand.SucceedAsync("snapshot", "save", _directory.At("4k.db"), "--endpoints", server.Endpoint);
        OtherPageSize.Rewrite(_directory.At("4k.db"), _directory.At("8k.db"));
        ServerPlace place = ServerPlace.OnLoopback("restored");
        await EtcdNetCommand.SucceedAsync(["snapshot", "restore", _directory.At("8k.db"), "--bump-revision=0",
            "--data-dir", _directory.At("data"), "--wal-dir", _directory.At("log"), .. EtcdNetCommand.FlagsOf(place)]);
        await using ServerProcess restored = ServerProcess.Create(ServerTarget.EtcdNet, place, _directory.At("data"), "--wal-dir", _directory.At("log"));
        await restored.StartAsync();
        using var other = new EtcdClient(restored.ClientUrl);
        Assert.Equal(expected, await ServerContents.ReportAsync(other, compacted + 1, last));
    }

    [Fact]
    public async Task Damaged_and_foreign_files_are_named_and_nothing_is_made_or_changed()
    {
        ServerTarget.RequireEtcdNet();
        await using ServerProcess etcd = await ServerProcess.StartAsync(ServerTarget.Oracle);
        using var client = new EtcdClient(etcd.ClientUrl);
        await ServerContents.FillAsync(client, new Random(TestSeed.Next()), keys: 300, txns: 10);
        string good = _directory.At("good.db");
        await EtcdNetCommand.SucceedAsync("snapshot", "save", good, "--endpoints", etcd.Endpoint);
        byte[] bytes = await File.ReadAllBytesAsync(good);
        byte[] flipped = [.. bytes];
        // Flip a bit inside a value, where only the checksum can detect it.
        flipped[bytes.AsSpan().LastIndexOf(new byte[500]) + 250] ^= 4;
        await AssertDamagedAsync("cut.db", bytes[..(bytes.Length / 2)], "the database is truncated");
        await AssertDamagedAsync("flipped.db", flipped, "its SHA-256 is ");
        await AssertDamagedAsync("text.db", [.. Enumerable.Repeat((byte)'x', 8192)], "the file is text");
        await AssertDamagedAsync("empty.db", [], "the file is empty");
        await AssertRefusedAsync(Path.Combine(etcd.DataDirectory, "member/snap/db"), "is in use: stop the etcd");
        await AssertRefusedAsync(_directory.At("missing.db"), "missing.db");

        Directory.CreateDirectory(_directory.At("used"));
        await File.WriteAllTextAsync(_directory.At("used/member"), "dear");
        await EtcdNetCommand.AssertRefusedAsync("not empty", "snapshot", "restore", good, "--data-dir", _directory.At("used"));
        Assert.Equal([_directory.At("used/member")], Directory.GetFileSystemEntries(_directory.At("used")));
        await EtcdNetCommand.AssertRefusedAsync("exists", "snapshot", "restore", good, "--data-dir", _directory.At("new"), "--wal-dir", _directory.At("used/member"));
        Assert.False(Directory.Exists(_directory.At("new")));

        Task AssertDamagedAsync(string name, byte[] content, string reason)
        {
            File.WriteAllBytes(_directory.At(name), content);
            return AssertRefusedAsync(_directory.At(name), reason);
        }
    }

    private async Task AssertRefusedAsync(string file, string reason)
    {
        string target = _directory.At("restored");
        await EtcdNetCommand.AssertRefusedAsync(reason, "snapshot", "verify", file);
        // A copied database has no checksum, so all other damage must be detected without it.
        await EtcdNetCommand.AssertRefusedAsync(reason, ["snapshot", "restore", file, "--data-dir", target, .. reason.Contains("SHA", StringComparison.Ordinal) ? [] : (string[])["--skip-hash-check"]]);
        Assert.False(Directory.Exists(target));
    }
}
