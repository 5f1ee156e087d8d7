using EtcdNet.Cli.Commands;
using EtcdNet.Host.Tests.Snapshots;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Host.Tests.Commands;

/// <summary>The offline commands with <c>--config-file</c>. In the texts, ~ is the test's directory.</summary>
public sealed class MemberSettingsTests : IDisposable
{
    private const string Restore = "snapshot restore ~/backup.db";
    private const string Cluster = "a=http://127.0.0.1:1,b=http://127.0.0.1:2";
    private const string Member =
        $"name: b\ndata-dir: ~/data\nwal-dir: ~/log\ninitial-cluster: {Cluster}\ninitial-cluster-token: orders";
    private const string Moved = "\ninitial-advertise-peer-urls: http://127.0.0.1:3";

    private readonly TempDirectory _directory = new();

    public MemberSettingsTests() => File.WriteAllBytes(_directory.At("backup.db"), SampleSnapshot.Saved);

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("", "b http://127.0.0.1:2 (this one)")]
    [InlineData("--name=a", "a http://127.0.0.1:1 (this one)")]
    [InlineData("--initial-cluster=b=http://127.0.0.1:3", "b http://127.0.0.1:3 (this one)")]
    public async Task A_flag_overrides_only_its_own_setting_and_variables_are_ignored(string flags, string member)
    {
        await RunAsync(0, Member, $"{Restore} {flags}");
        Assert.True(Directory.Exists(_directory.At("data/member")) && Directory.Exists(_directory.At("log/wal")));
        Assert.Contains(member, await RunAsync(0, Member, "recover --yes"));
    }

    [Fact]
    public async Task Recover_names_the_keys_and_the_file()
    {
        await RunAsync(0, Member, Restore);
        string error = await RunAsync(1, "data-dir: ~/data", "recover --yes");
        Assert.Contains(Expand("The member reads wal-dir from ~/member.yml"), error);
        string output = await RunAsync(0, Member + "\netcdnet-join: http://127.0.0.1:1", "recover --yes");
        Assert.Contains(Expand("Start it with ~/member.yml"), output);
        Assert.Contains("That file sets etcdnet-join", output);
        Assert.DoesNotMatch("--(?!bump-revision)", error + output);
    }

    [Fact]
    public async Task Recover_shows_the_history_or_why_it_is_unknown()
    {
        await RunAsync(0, Member, Restore);
        await File.WriteAllTextAsync(_directory.At("data/member/store/history"), "damaged");
        string output = await RunAsync(0, Member, "recover --yes");
        Assert.Contains("history     unknown (member/store/history is missing or damaged)", output);
        Assert.Contains("revision    1000000201, with 50 keys", output);
        Assert.DoesNotContain("has no keys", output);
        Assert.Matches("history     [0-9a-f]{16}", await RunAsync(0, Member, "recover"));
    }

    [Fact]
    public async Task An_export_writes_the_settings_that_etcd_would_ignore_in_the_file()
    {
        const string Tls = Member + "\nmax-learners: 4\nclient-transport-security:\n  trusted-ca-file: ~/ca.crt\n  ";
        await RunAsync(0, Member, Restore);
        string output = await RunAsync(0, Tls + "etcdnet-crl-file: ~/ca.crl", "export ~/out");
        Assert.Contains(Expand("Start etcd 3.5 with the variables in ~/out/fixtures/etcd.env"), output);
        Assert.Contains("etcd 3.5 has no --max-learners", output);
        string[] lines = await File.ReadAllLinesAsync(_directory.At("out/fixtures/etcd.env"));
        Assert.Contains(Expand("ETCD_CLIENT_CRL_FILE=~/ca.crl"), lines);
        Assert.Contains(Expand("ETCD_DATA_DIR=~/out"), lines);
        Assert.DoesNotContain(lines, static line => line.StartsWith("ETCD_WAL_DIR", StringComparison.Ordinal));

        await RunAsync(0, Member + "\nmax-learners: 4", "export ~/later --etcd-version=3.6");
        Assert.Contains("ETCD_MAX_LEARNERS=4", await File.ReadAllLinesAsync(_directory.At("later/fixtures/etcd.env")));

        Assert.Contains("no settings were written", await RunAsync(0, Tls + "allowed-cn: [a]", "export ~/open"));
        Assert.False(File.Exists(_directory.At("open/fixtures/etcd.env")));
    }

    [Fact]
    public async Task A_restore_accepts_the_output_format_like_etcdutl() =>
        await RunAsync(0, Member, $"{Restore} -w json");

    [Fact]
    public async Task A_restore_to_another_directory_warns_and_leaves_those_of_the_member_alone()
    {
        string output = await RunAsync(0, Member, $"{Restore} --data-dir=~/copy --wal-dir=");
        Assert.Contains("names another data directory", output);
        Assert.Equal([_directory.At("copy")], Directory.GetDirectories(_directory.Path));
    }

    [Theory]
    [InlineData(2, "name: b", Restore, "--data-dir is required because")]
    [InlineData(2, "data-dir: relative", "recover", "no absolute path for data-dir")]
    [InlineData(2, Member, $"{Restore} --data-dir=", "--data-dir must not be empty")]
    [InlineData(2, Member, "export ~/out --data-dir=~/copy", "--wal-dir is required")]
    [InlineData(2, Member + "\netcdnet-join: http://127.0.0.1:3", Restore, "Restore only one member")]
    [InlineData(2, "data-dir: ~/data\netcdnet-join: http://127.0.0.1:1", Restore, "Restore only one member")]
    [InlineData(2, "data-dir: ~/data\ndiscovery-srv: cluster.test", Restore, "by discovery")]
    [InlineData(2, Member, "snapshot restore", "has no backup destination")]
    [InlineData(2, "backup-dir: ~\nbackup-s3-bucket: b/p", "snapshot list", "name ~ or s3://b/p")]
    [InlineData(1, "backup-dir: ~", "snapshot list", "no scheduled backups in ~")]
    [InlineData(1, Member + "\nbackup-dir: ~", "snapshot restore", "there are no backups")]
    [InlineData(1, "backup-s3-bucket: b\nbackup-s3-endpoint: file", "snapshot list", "(set to \"file\")")]
    [InlineData(1, "name: a", "snapshot list s3://b --backup-s3-addressing=dns", "must be path or virtual")]
    [InlineData(1, "backup-s3-endpoint: file", "snapshot list s3://b --backup-s3-endpoint=flag", "(set to \"flag\")")]
    [InlineData(1, "data-dir: \"~/data\\r\"", Restore, "data-dir ends with a carriage return")]
    [InlineData(1, Member, $"{Restore} --wal-dir='~/log'", "--wal-dir is enclosed in quotes")]
    [InlineData(1, "data-dir: '~/data # fast'", "recover --yes", "data-dir ends with a comment")]
    [InlineData(1, "data-dir: '~/data '", "export ~/out", "data-dir ends with a space")]
    [InlineData(1, "name: [", Restore, "member.yml")]
    [InlineData(1, Member + Moved, Restore, "Error: initial-cluster has b=http://127.0.0.1:2 but missing")]
    [InlineData(1, Member + Moved, Restore, "reads initial-advertise-peer-urls, initial-cluster from ~/member.yml")]
    [InlineData(1, Member + Moved, $"{Restore} --initial-cluster={Cluster}", "Error: --initial-cluster has")]
    public async Task Unusable_settings_fail_before_any_change(int code, string file, string command, string error)
    {
        Assert.Contains(Expand(error), await RunAsync(code, file, command));
        Assert.Empty(Directory.GetDirectories(_directory.Path));
    }

    [Fact]
    public async Task Root_gives_away_the_files_of_the_member_and_no_others()
    {
        Require.Root();
        const string OfRoot = "find . ! -uid 54321 -o ! -gid 54322 | LC_ALL=C sort | xargs";
        await ShellAsync("chown 54321:54322 . && mkdir log && touch log/notes");
        Assert.DoesNotContain("belongs to root", await RunAsync(0, Member, Restore));
        Assert.Equal("./backup.db ./log/notes ./member.yml\n", await ShellAsync(OfRoot));

        await ShellAsync("ln backup.db data/member/store/hard && ln -s \"$PWD/log\" data/member/store/soft");
        await RunAsync(0, Member, "recover --yes");
        await RunAsync(0, Member, "export ~/out");
        Assert.Equal(
            "./backup.db ./data/member/store/hard ./data/member/store/soft ./log/notes ./member.yml\n",
            await ShellAsync(OfRoot));
        Assert.Contains("belongs to root", await RunAsync(0, Member, "export ~/new/out"));
    }

    [Fact]
    public async Task Root_does_not_follow_a_link_in_place_of_the_member()
    {
        Require.Root();
        await ShellAsync("mkdir other && touch other/file && ln -s other member && chown -h 54321 other member");
        using var warnings = new StringWriter();
        FileOwnership.Keep(_directory.Path, log: null, warnings);
        Assert.Equal("0\n", await ShellAsync("stat -c %u other/file"));
        Assert.Contains("is a link", warnings.ToString());
    }

    private string Expand(string text) => text.Replace("~", _directory.Path, StringComparison.Ordinal);

    private async Task<string> ShellAsync(string script)
    {
        var result = await Testing.Processes.Command.RunAsync("env", ["-C", _directory.Path, "sh", "-c", script]);
        Assert.True(result.ExitCode == 0, result.Error);
        return result.Output;
    }

    private async Task<string> RunAsync(int expected, string file, string command)
    {
        await File.WriteAllTextAsync(_directory.At("member.yml"), Expand(file));
        Dictionary<string, string> variables = new()
        {
            ["ETCD_CONFIG_FILE"] = _directory.At("missing.yml"),
            ["ETCD_DATA_DIR"] = _directory.At("variable"),
            ["ETCD_NAME"] = "variable",
            ["ETCD_BACKUP_S3_ENDPOINT"] = "variable",
        };
        using var output = new StringWriter();
        using TextWriter shared = TextWriter.Synchronized(output);
        int code = await CommandRunner.RunAsync(
            [.. $"{command.Trim()} --config-file ~/member.yml".Split(' ').Select(Expand)],
            new CommandTerminal(variables, TextReader.Null, shared, shared));
        Assert.True(code == expected, $"exit code {code}: {output}");
        return output.ToString();
    }
}
