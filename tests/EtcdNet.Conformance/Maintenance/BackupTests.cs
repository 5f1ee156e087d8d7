using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Maintenance;

/// <summary>Tests scheduled backups and verifies them with etcd's snapshot tool.</summary>
public sealed class BackupTests : IDisposable
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(30);
    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Each_is_what_etcdctl_would_have_saved()
    {
        ServerTarget.RequireEtcdNet();
        string place = _directory.At("backups");
        await using var server = await ServerProcess.StartAsync(null, null, "--backup-interval", "1s", "--backup-retention", "2", "--backup-dir", place);
        using var client = new EtcdClient(server.ClientUrl);
        long revision = (await client.PutAsync("k", "v")).Answer.Header.Revision;
        await Deadline.UntilAsync(() => Task.FromResult(TryKeep(place, revision)), s_limit, "a backup with the key");
        Assert.Equal(revision, (await SnapshotTool.StatusAsync(_directory.At("kept.db"))).Revision);
        await Deadline.UntilAsync(() => Task.FromResult(server.Log.Contains("removed an old backup", StringComparison.Ordinal)), s_limit, "old backups to go");
        Assert.InRange(Directory.EnumerateFiles(place, "*.db").Count(), 1, 3);
        using var http = new HttpClient();
        string metrics = await http.GetStringAsync(new Uri(server.ClientUrl, "/metrics"));
        Assert.Matches("""etcdnet_backups_total\{target="directory"\} [1-9]""", metrics);
        Assert.Contains("etcdnet_backup_failures_total{target=\"directory\"} 0", metrics, StringComparison.Ordinal);
        Assert.Contains($"etcdnet_backup_last_revision{{target=\"directory\"}} {revision}", metrics, StringComparison.Ordinal);
    }

    private bool TryKeep(string place, long revision)
    {
        if (!Directory.Exists(place) || Directory.EnumerateFiles(place, $"*_{revision}.db").FirstOrDefault() is not { } file)
            return false;
        File.Copy(file, _directory.At("kept.db"));
        return true;
    }
}
