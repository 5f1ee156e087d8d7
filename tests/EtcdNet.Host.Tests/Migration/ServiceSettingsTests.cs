using EtcdNet.Cli.Migration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Storage.Etcd;
using EtcdNet.Testing;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Host.Tests.Migration;

/// <summary>Tests how a migration reads, compares and writes the settings of services, and sizes volumes.</summary>
public sealed class ServiceSettingsTests : IDisposable
{
    private const string Running = "--data-dir data --listen-client-urls https://127.0.0.1:1 --client-crl-file crl";
    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("", "")]
    [InlineData("--data-dir ./data/ --listen-client-urls https://0.0.0.0:1 --quota-backend-bytes -1", "")]
    [InlineData("--data-dir= --name m", "m.etcdnet, not")]
    [InlineData("--wal-dir log", "its WAL directory")]
    [InlineData("--force-new-cluster", "split the cluster")]
    [InlineData("--listen-client-urls http://127.0.0.1:1", "lacks https://127.0.0.1:1")]
    [InlineData("--client-crl-file=", "lacks --client-crl-file")]
    [InlineData("--quota-backend-bytes 1000", "--quota-backend-bytes is lower")]
    public void Harmful_differences_are_found(string changes, string expected)
    {
        FlagValues next = Settings($"{Running} {changes}");
        string[] problems =
        [
            .. SettingsRules.CheckIdentity(next, new MemberLocation(_directory.At("data"), null)),
            .. SettingsRules.Compare(next, Settings(Running)),
        ];
        Assert.Equal(expected.Length == 0 ? 0 : 1, problems.Length);
        Assert.Contains(expected, string.Concat(problems), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(5, 0)]
    [InlineData(6, 1)]
    public void A_lower_learner_limit_matters_only_if_etcd_has_the_flag(int minor, int problems) => Assert.Equal(
        problems,
        SettingsRules.Compare(Settings(Running), Settings($"{Running} --max-learners 4"), new(3, minor)).Count());

    [Fact]
    public void Written_settings_are_read_back_unchanged()
    {
        FlagValues running = Settings($"{Running} --name \"it's $x\" --initial-cluster-state new");
        File.WriteAllText(_directory.At("env"), new SettingsWriter(running, null).EnvironmentFile());
        FlagValues next = ServerLaunch.OfFile(_directory.At("env"), null).ReadSettings(MigrationGoal.EtcdNet);
        Assert.Empty(SettingsRules.Differences(next, running));
        Assert.Equal("existing", next.Text("initial-cluster-state"));
    }

    [Fact]
    public void Settings_for_etcd_use_the_names_of_its_release_and_keep_every_restriction()
    {
        var release = new Version(3, 5);
        var writer = new SettingsWriter(Settings("--snapshot-catchup-entries 7 --etcdnet-auto-promote"), release);
        Assert.Contains("_EXPERIMENTAL_SNAPSHOT_CATCHUP_ENTRIES=7", writer.EnvironmentFile(), StringComparison.Ordinal);
        Assert.Equal("etcdnet-auto-promote", Assert.Single(writer.Omitted));
        Assert.Throws<MigrationException>(
            () => new SettingsWriter(Settings("--etcdnet-client-cert-allowed-cn a"), release));
    }

    [Fact]
    public void Quoted_words_and_assignments_survive()
    {
        var random = new Random(TestSeed.Next());
        for (int round = 0; round < 500; round++)
        {
            string[] words = [Text(), Text(), Text()];
            Assert.Equal(words, ShellWords.Split(string.Join("  ", words.Select(ShellCommand.Quote))));
            string file = string.Concat(words.Select(static word => $"# it's A=b\n A = {ShellCommand.Quote(word)} \n"));
            Assert.Equal(words.Select(static word => $"A={word}"), ShellWords.ReadAssignments(file));
            // Arbitrary text must not throw.
            ShellWords.ReadAssignments($"A={Text()}{Text()}");
        }

        string Text() => new(random.GetItems("a =\"'\\\n#$".AsSpan(), random.Next(8)));
    }

    [Theory]
    [InlineData("systemctl enable --now $ETCDNET_MIGRATE_PROGRAM", "etcd")]
    [InlineData("sudo /bin/systemctl start \"${ETCDNET_MIGRATE_PROGRAM}@1.service\" --no-block", "etcd@1.service")]
    [InlineData("systemctl --user start etcd", null)]
    [InlineData("cp a b && systemctl start etcd", null)]
    [InlineData("systemctl start etcd proxy", null)]
    public void Only_a_plain_call_of_systemctl_names_a_unit(string command, string? unit) =>
        Assert.Equal(unit, SystemdUnit.NamedBy(command, "etcd"));

    [Fact]
    public async Task A_unit_is_read_with_its_environment_files()
    {
        await File.WriteAllTextAsync(_directory.At("etcd"), "ELF");
        await File.WriteAllTextAsync(_directory.At("env"), "ARGS=\"--wal-dir /w\"\nETCD_DATA_DIR=/later\n");
        string shown = $$"""
            Id=etcd.service
            LoadState=loaded
            ExecStart={ path={{_directory.At("etcd")}} ; argv[]=etcd $ARGS --name=${N} ; ignore_errors=no ; pid=0 }
            Environment=ARGS= "N=a b" ETCD_DATA_DIR=/first
            EnvironmentFiles={{_directory.At("env")}} (ignore_errors=no)
            EnvironmentFiles={{_directory.At("missing")}} (ignore_errors=yes)
            """;
        var unit = new SystemdUnit(shown);
        FlagValues settings = (await unit.ReadLaunchAsync())!.ReadSettings(MigrationGoal.Etcd);
        Assert.Equal(
            "a b /later /w", $"{settings.Text("name")} {settings.Text("data-dir")} {settings.Text("wal-dir")}");
        Assert.Null(unit.Obstacle);

        await File.WriteAllTextAsync(_directory.At("etcd"), "#!/bin/sh");
        Assert.Null(await unit.ReadLaunchAsync());
        File.Delete(_directory.At("etcd"));
        Assert.Contains("does not exist", unit.Obstacle, StringComparison.Ordinal);
    }

    [Fact]
    public void The_needs_of_directories_on_one_volume_add_up()
    {
        (string, long)[] needs = [("/a/data", 60), ("/b/wal", 90), ("/a/backup", 50)];
        string message = Assert.Single(SpaceCheck.Find(needs, static path => path[1], static _ => 100));
        Assert.StartsWith("/a/data has 100 ", message, StringComparison.Ordinal);
        Assert.Empty(SpaceCheck.Find(needs, static path => path[1], static _ => 110));
    }

    private FlagValues Settings(string flags) =>
        new ServerLaunch("test", ShellWords.Split(flags), ServerLaunch.ToVariables([]), _directory.Path, "")
            .ReadSettings(MigrationGoal.EtcdNet);
}
