using System.Globalization;
using System.Text.RegularExpressions;
using EtcdNet.Conformance.Maintenance;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Commands;

/// <summary>
/// Tests point-in-time recovery from a backup and the archived log, for example to just before an accidental delete.
/// </summary>
public sealed partial class RevisionTests : IDisposable
{
    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task The_moment_before_an_accident_comes_back()
    {
        ServerTarget.RequireEtcdNet();
        string place = _directory.At("backups");
        await using ServerProcess server = await ServerProcess.StartAsync(null, null, "--backup-interval", "1h", "--backup-log", "--backup-dir", place);
        using var client = new EtcdClient(server.ClientUrl);
        string backup = await BackupAsync(place);
        await ServerContents.AddUsersAsync(client);
        (long compacted, long last) = await ServerContents.FillAsync(client, new Random(TestSeed.Next()), keys: 1000, txns: 30);
        string expected = await ServerContents.ReportAsync(client, compacted + 1, last);
        var all = new DeleteRangeRequest { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) };
        Assert.True((await client.DeleteAsync(all)).Answer.Deleted > 500);
        await UntilCopiedAsync(server);
        await server.KillAsync();

        ServerPlace restored = ServerPlace.OnLoopback("restored");
        string[] flags =
            ["--bump-revision=0", "--data-dir", _directory.At("restored"), .. EtcdNetCommand.FlagsOf(restored)];
        await EtcdNetCommand.AssertRefusedAsync($"the archived log ends at revision {last + 1}, before revision {last + 2}", ["snapshot", "restore", backup, "--to-revision", Text(last + 2), .. flags]);
        await EtcdNetCommand.SucceedAsync(["snapshot", "restore", backup, "--to-revision", Text(last), .. flags]);
        await using ServerProcess member = ServerProcess.Create(ServerTarget.UnderTest, restored, _directory.At("restored"));
        await member.StartAsync();
        using var other = new EtcdClient(member.ClientUrl);
        Assert.Equal(last, (await other.StatusAsync()).Answer.Header.Revision);
        Assert.Equal(expected, await ServerContents.ReportAsync(other, compacted + 1, last));
    }

    [Fact]
    public async Task The_log_of_a_lone_member_goes_on_after_a_restart()
    {
        ServerTarget.RequireEtcdNet();
        string place = _directory.At("backups");
        await using ServerProcess server = await ServerProcess.StartAsync(null, null, "--backup-interval", "1h", "--backup-log", "--backup-dir", place);
        string backup = await BackupAsync(place);
        long last;
        using (var client = new EtcdClient(server.ClientUrl))
        {
            // Write more than a single member keeps in memory for followers.
            for (int i = 0; i < 3; i++)
                await client.PutAsync("key", new string('x', 1_000_000));
        }
        await server.KillAsync();
        await server.StartAsync();
        using (var client = new EtcdClient(server.ClientUrl))
            last = (await client.PutAsync("key", "just before the shutdown")).Answer.Header.Revision;
        Assert.Equal(0, await server.TerminateAsync());
        Assert.DoesNotContain("gap in the archived log", server.Log, StringComparison.Ordinal);
        await EtcdNetCommand.SucceedAsync(
            ["snapshot", "restore", backup, "--to-revision", Text(last), "--data-dir", _directory.At("restored"), .. EtcdNetCommand.FlagsOf(ServerPlace.OnLoopback("restored"))]);
    }

    /// <summary>A restored cluster restarts its log indexes but gives its backups the same names.</summary>
    [Fact]
    public async Task The_log_of_the_cluster_before_a_restore_is_refused()
    {
        ServerTarget.RequireEtcdNet();
        string place = _directory.At("backups"), later = _directory.At("later");
        await using ServerProcess server = await ServerProcess.StartAsync(null, null, "--backup-interval", "1h", "--backup-log", "--backup-dir", place);
        string backup = await BackupAsync(place);
        using var client = new EtcdClient(server.ClientUrl);
        for (int i = 0; i < 20; i++)
            await client.PutAsync("key", Text(i));
        await UntilCopiedAsync(server);
        await server.KillAsync();

        ServerPlace restored = ServerPlace.OnLoopback("restored");
        await EtcdNetCommand.SucceedAsync(["snapshot", "restore", backup, "--bump-revision=0",
            "--data-dir", _directory.At("restored"), .. EtcdNetCommand.FlagsOf(restored)]);
        await using (ServerProcess member = ServerProcess.Create(ServerTarget.UnderTest, restored, _directory.At("restored"), "--backup-interval", "1h", "--backup-dir", later))
        {
            await member.StartAsync();
            string[] name = Path.GetFileName(backup).Split('_');
            name[1] = DateTime.UtcNow.AddMinutes(1).ToString("yyyyMMdd'T'HHmmss'Z'", CultureInfo.InvariantCulture);
            backup = Path.Combine(place, string.Join('_', name));
            File.Copy(await BackupAsync(later), backup);
        }
        await EtcdNetCommand.AssertRefusedAsync(
            "no archived log continues the backup",
            ["snapshot", "restore", backup, "--to-revision", "10", "--data-dir", _directory.At("again"), .. EtcdNetCommand.FlagsOf(restored)]);
    }

    private static async Task<string> BackupAsync(string place)
    {
        await Deadline.UntilAsync(() => Task.FromResult(Directory.Exists(place) && Directory.EnumerateFiles(place, "*.db").Any()), TimeSpan.FromSeconds(30));
        return Directory.EnumerateFiles(place, "*.db").Single();
    }

    private static string Text(long revision) => revision.ToString(CultureInfo.InvariantCulture);

    private static async Task UntilCopiedAsync(ServerProcess server)
    {
        double now = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() / 1000.0;
        await Deadline.UntilAsync(async () => await CopiedUntilAsync(server) > now, TimeSpan.FromSeconds(60));
    }

    private static async Task<double> CopiedUntilAsync(ServerProcess server)
    {
        using var http = new HttpClient();
        Match match = LogTime().Match(await http.GetStringAsync(new Uri(server.ClientUrl, "/metrics")));
        return match.Success ? double.Parse(match.Groups[1].ValueSpan, CultureInfo.InvariantCulture) : 0;
    }

    [GeneratedRegex("""^etcdnet_backup_log_timestamp_seconds\{target="directory"\} (\S+)$""", RegexOptions.Multiline)]
    private static partial Regex LogTime();
}
