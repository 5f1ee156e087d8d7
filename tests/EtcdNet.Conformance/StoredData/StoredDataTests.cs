using System.Formats.Tar;
using System.IO.Compression;
using EtcdNet.Conformance.Startup;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Load;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.StoredData;

/// <summary>
/// Tests that data written by earlier builds is read back intact. Each storage format has a fixture
/// <c>formatN-COMMIT.tgz</c> with the data directory <c>keep</c> of a killed member, and the expected
/// <see cref="StoredDataReport"/> in <c>formatN-COMMIT.txt</c>.
/// </summary>
public sealed class StoredDataTests
{
    public static TheoryData<string> Fixtures { get; } = [.. Directory.GetFiles(Folder, "format*.tgz").Select(static path => Path.GetFileNameWithoutExtension(path))];

    private static string Folder => Path.Combine(AppContext.BaseDirectory, "StoredData");

    [Theory]
    [MemberData(nameof(Fixtures))]
    public async Task A_member_starts_with_everything_that_a_released_version_stored(string fixture)
    {
        ServerTarget.RequireEtcdNet(); // a real etcd cannot read it
        using var directory = new TempDirectory();
        await UnpackAsync(fixture, directory.Path);
        string[] hidden = [.. Directory.GetFileSystemEntries(directory.At("keep"), ".*").Order()];
        var expected = await File.ReadAllTextAsync(Path.Combine(Folder, fixture + ".txt"));
        // Advertise the original URL. No client connects to it.
        await using var member = ServerProcess.Create(
            ServerTarget.UnderTest, ServerPlace.OnLoopback("keep"), directory.At("keep"), "--advertise-client-urls=http://127.0.0.1:23880");
        await member.StartAsync();
        Assert.Equal(expected, await StoredDataReport.OfAsync(member));
        // Verify the data again after this build has written to it, following a shutdown and a kill.
        Assert.Equal(0, await member.TerminateAsync());
        await member.StartAsync();
        await member.KillAsync();
        // After the first startup, a real etcd must reject the directory.
        string data = directory.At("keep");
        // The hidden guard of an early build stays, and stops it sooner.
        string guard = directory.At(hidden.Length > 0 ? "keep/.touch" : "keep/member/snap");
        await MistakenEtcd.AssertRefusedAsync(guard, [data], "--data-dir", data);
        Assert.Equal(hidden, Directory.GetFileSystemEntries(data, ".*").Order());
        await member.StartAsync();
        Assert.Equal(expected, await StoredDataReport.OfAsync(member));
    }

    [Fact]
    public async Task A_released_directory_has_format_2_only_while_it_holds_v2_keys()
    {
        ServerTarget.RequireEtcdNet();
        const string Fixture = "format1-a089ec9";
        using var directory = new TempDirectory();
        await UnpackAsync(Fixture, directory.Path);
        await using var member = ServerProcess.Create(
            ServerTarget.UnderTest, ServerPlace.OnLoopback("keep"), directory.At("keep"),
            "--advertise-client-urls=http://127.0.0.1:23880", "--enable-v2");
        using var http = new HttpClient();
        http.DefaultRequestHeaders.ConnectionClose = true;
        var key = new Uri(member.ClientUrl, "/v2/keys/dir/key");
        Assert.Equal(1, await FormatAsync());

        await member.StartAsync();
        using var form = new FormUrlEncodedContent([new("value", "kept")]);
        (await http.PutAsync(key, form)).EnsureSuccessStatusCode().Dispose();
        Assert.Equal(0, await member.TerminateAsync());
        Assert.Equal(2, await FormatAsync());

        await member.StartAsync();
        Assert.Contains("\"value\":\"kept\"", await http.GetStringAsync(key), StringComparison.Ordinal);
        string expected = await File.ReadAllTextAsync(Path.Combine(Folder, Fixture + ".txt"));
        Assert.Equal(expected, await StoredDataReport.OfAsync(member));

        // The empty directory that remains is not v2 data.
        (await http.DeleteAsync(key)).EnsureSuccessStatusCode().Dispose();
        Assert.Equal(0, await member.TerminateAsync());
        Assert.Equal(1, await FormatAsync());

        async Task<int> FormatAsync() => (await File.ReadAllBytesAsync(directory.At("keep/member/format")))[^12];
    }

    /// <summary>
    /// Each key is named REVISION/POSITION after its write, and its value is its name. In a 2 MiB index, 93/8 collides
    /// with 13/92, and 444/123 with the second part of 397/8, whose value is zeros. The data was written with a 4 MiB
    /// index, where they do not collide.
    /// </summary>
    [Fact]
    public async Task Records_that_collide_only_in_a_smaller_index_are_read_and_compacted()
    {
        ServerTarget.RequireEtcdNet();
        using var directory = new TempDirectory();
        await UnpackAsync("collisions-d892f56", directory.Path);
        await using var member = ServerProcess.Create(ServerTarget.UnderTest, ServerPlace.OnLoopback("keep"), directory.At("keep"));
        await member.StartAsync();
        // The data would also be intact if the member had discarded its checkpoints and replayed the WAL, so rule that
        // out.
        Assert.DoesNotContain(member.Log.Split('\n'), static line => line.Contains("\"warn\"", StringComparison.Ordinal) && line.Contains("checkpoint", StringComparison.Ordinal));
        using var client = new EtcdClient(member.ClientUrl);
        ByteString all = ByteString.CopyFrom(0), zeros = ByteString.CopyFrom(new byte[1_100_000]);
        RangeResponse found = (await client.RangeAsync(new RangeRequest { Key = all, RangeEnd = all })).Answer;
        Assert.Equal(674, found.Kvs.Count);
        Assert.All(found.Kvs, pair => Assert.True(pair.Value == (pair.Key.ToStringUtf8() == "397/8" ? zeros : pair.Key)));

        long revision = (await client.DeleteAsync(new DeleteRangeRequest { Key = all, RangeEnd = all })).Answer.Header.Revision;
        _ = (await client.CompactAsync(new CompactionRequest { Revision = revision, Physical = true })).Answer;
        Assert.Equal(0, await member.TerminateAsync());
    }

    /// <summary>
    /// 0.3.0 put 128 keys four times, deleted 28, and reported the hash. Its threshold was lowered, so that it saved
    /// the index of so small a store. This version does not read the layout of that index.
    /// </summary>
    [Fact]
    public async Task A_saved_index_of_an_older_layout_is_rebuilt_from_the_records()
    {
        ServerTarget.RequireEtcdNet();
        using var directory = new TempDirectory();
        await UnpackAsync("saved-index-0351769", directory.Path);
        Assert.True(File.Exists(directory.At("keep/member/store/0000000000000001/summary.0001000000000000")));
        await using var member = ServerProcess.Create(
            ServerTarget.UnderTest, ServerPlace.OnLoopback("keep"), directory.At("keep"));
        TimeSpan limit = TimeSpan.FromMinutes(1);
        for (int start = 0; start < 2; start++)
        {
            await member.StartAsync();
            // Replaying the WAL would also restore the data, but a larger store no longer has all of it.
            Assert.DoesNotMatch("\"warn\".*(checkpoint|index)|loaded the saved key index", member.Log);
            using var client = new GrpcTestClient(member.ClientUrl);
            ByteString all = ByteString.CopyFrom(0);
            for (int revision = 2; revision <= 6; revision++)
            {
                var range = new RangeRequest { Key = all, RangeEnd = all, Revision = revision };
                RangeResponse found =
                    (await GoClient.AttemptAsync<RangeResponse>(client, "KV/Range", range, limit)).Answer;
                Assert.Equal(revision < 6 ? 128 : 100, found.Kvs.Count);
                Assert.All(found.Kvs, pair => Assert.Equal(Math.Min(revision, 5), pair.ModRevision));
            }
            var hash = await GoClient.AttemptAsync<HashKVResponse>(
                client, "Maintenance/HashKV", new HashKVRequest(), limit);
            Assert.Equal(2_904_873_972, hash.Answer.Hash);
            Assert.Equal(0, await member.TerminateAsync());
        }
    }

    /// <summary>The fixture has two backups of one chain, and log files that end at revision 13.</summary>
    [Theory]
    [InlineData("*_1.db", "4")]
    [InlineData("*_1.db", "13")]
    [InlineData("*_10.db", "13")]
    public async Task Backups_and_log_files_of_a_released_version_can_be_restored(string backup, string revision)
    {
        ServerTarget.RequireEtcdNet();
        using var directory = new TempDirectory();
        await UnpackAsync("backups-a089ec9", directory.Path);
        string file = Assert.Single(Directory.GetFiles(directory.At("backups"), backup));
        await Commands.EtcdNetCommand.SucceedAsync(
            "snapshot", "restore", file, "--to-revision", revision, "--data-dir", directory.At("restored"));
    }

    [Fact]
    public async Task A_backup_directory_of_a_released_version_can_be_listed_and_restored()
    {
        ServerTarget.RequireEtcdNet();
        using var directory = new TempDirectory();
        await UnpackAsync("backups-a089ec9", directory.Path);
        string list = await Commands.EtcdNetCommand.SucceedAsync("snapshot", "list", directory.At("backups"));
        Assert.Matches(@"cdf818194e3a8c32 +1 +old +1-10\+ +2026-12-26T18:18:50Z +2026-12-26T18:19:00Z +2 +2\n$", list);
        string output = await Commands.EtcdNetCommand.SucceedAsync(
            "snapshot", "restore", directory.At("backups"), "--data-dir", directory.At("restored"));
        Assert.Contains("--to-revision 13 --to-index 16", output, StringComparison.Ordinal);
        Assert.DoesNotContain("Precision:", output, StringComparison.Ordinal);

        // The first log file was written at 18:18:49, and the second ten seconds later. They do not date the writes.
        string[] restore =
        [
            "snapshot", "restore", directory.At("backups"), "--data-dir", directory.At("earlier"),
            "--to-time", "2026-12-26T19:18:53+01:00",
        ];
        CommandResult refused = await Commands.EtcdNetCommand.RunAsync(restore);
        Assert.Equal(1, refused.ExitCode);
        Assert.Contains("which old saved at 2026-12-26T18:18:49Z", refused.Error, StringComparison.Ordinal);
        output = await Commands.EtcdNetCommand.SucceedAsync([.. restore, "--allow-incomplete"]);
        Assert.Contains(
            "This state was saved at 2026-12-26T18:18:49Z by the clock of old.\n"
            + "Precision: no write after 2026-12-26T18:18:53Z is included. Writes of the 4s before it may be missing",
            output, StringComparison.Ordinal);
        Assert.Contains("--to-index 10 --bump-revision ", output, StringComparison.Ordinal);
    }

    /// <summary>At each revision N from 2 to 40, the key <c>k</c> has the value <c>vN</c>.</summary>
    [Theory]
    [InlineData("ad6bb31")]
    [InlineData("b3b6301")]
    [InlineData("0351769")]
    [InlineData("80d1ca7")]
    [InlineData("5998b6a")]
    public async Task The_v2_store_and_the_backups_of_every_release_are_complete(string commit)
    {
        ServerTarget.RequireEtcdNet();
        using var directory = new TempDirectory();
        await UnpackAsync($"v2-and-backups-{commit}", directory.Path);
        await Commands.EtcdNetCommand.SucceedAsync(
            "snapshot", "restore", directory.At("backups"), "--bump-revision=0", "--data-dir", directory.At("new"));
        foreach (string data in (string[])["keep", "new"])
        {
            await using var member = ServerProcess.Create(
                ServerTarget.UnderTest, ServerPlace.OnLoopback("keep"), directory.At(data), "--enable-v2");
            await member.StartAsync();
            using var client = new EtcdClient(member.ClientUrl);
            for (int revision = 2; revision <= 40; revision++)
            {
                var range = new RangeRequest { Key = ByteString.CopyFromUtf8("k"), Revision = revision };
                Assert.Equal($"v{revision}", (await client.RangeAsync(range)).Answer.Kvs[0].Value.ToStringUtf8());
            }
            if (data != "keep")
                continue;
            using var http = new HttpClient();
            string node = await http.GetStringAsync(new Uri(member.ClientUrl, "/v2/keys/dir/a"));
            Assert.Contains("\"value\":\"old-api\"", node, StringComparison.Ordinal);
        }
    }

    internal static async Task UnpackAsync(string fixture, string target)
    {
        await using var file = File.OpenRead(Path.Combine(Folder, fixture + ".tgz"));
        await using var bytes = new GZipStream(file, CompressionMode.Decompress);
        await TarFile.ExtractToDirectoryAsync(bytes, target, overwriteFiles: false);
    }
}
