using EtcdNet.Cli.Commands;
using EtcdNet.Host.Tests.Snapshots;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Host.Tests.Configuration;

/// <summary>The data directory without <c>--data-dir</c>, and the warning about a lost member.</summary>
public sealed class DefaultDataDirectoryTests : IDisposable
{
    private const string Lost = "once held a member";
    private readonly TempDirectory _directory = new();

    /// <summary>An absolute path as the name avoids changing the working directory of the test process.</summary>
    private string Name => _directory.At("a");

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("a.etcdnet")]
    [InlineData("a.etcdnet", "a.etcd/notes")]
    [InlineData("a.etcd", "a.etcd/member/snap/db")]
    [InlineData("a.etcd", "a.etcd/member/snap/db", "a.etcdnet/member/lock")]
    [InlineData("a.etcd", "a.etcd/member/wal/synced")]
    [InlineData("a.etcd", "a.etcd/member/format")]
    [InlineData("a.etcdnet", "a.etcdnet/member/snap/db")]
    public async Task The_directory_that_holds_a_member_is_used(string expected, params string[] files)
    {
        Create(files);
        Starter server = Starter.Run("--name", Name);
        Assert.Equal(_directory.At(expected), server.Options.DataDir);
        Assert.DoesNotContain("both default", server.Error, StringComparison.Ordinal);
        // For a damaged marker the command prints only the error.
        string report = (await RunAsync("config", "check", "--name", Name)).Text;
        Assert.Matches($@"data-dir +\S+/{expected} |^Error: \S+/{expected}/member/format", report);
    }

    [Fact]
    public void A_directory_is_used_while_a_conversion_has_moved_its_member_away()
    {
        Create("a.etcd/switching-to-etcd/member/snap/db");
        Assert.Equal(Name + ".etcd", Starter.Run("--name", Name).Options.DataDir);
    }

    [Fact]
    public async Task If_both_hold_a_member_the_warning_names_both()
    {
        Create("a.etcd/member/snap/db", "a.etcdnet/member/snap/db");
        Starter server = Starter.Run("--name", Name);
        Assert.Equal(Name + ".etcdnet", server.Options.DataDir);
        foreach (string text in new[] { server.Error, (await RunAsync("config", "check", "--name", Name)).Text })
            Assert.Matches(@"both default data directories(?=.*a\.etcdnet\b)(?=.*a\.etcd\b)", text);
        Starter explicitChoice = Starter.Run("--name", Name, "--data-dir", Name + ".etcd");
        Assert.DoesNotContain("both default", explicitChoice.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Restore_uses_the_directory_of_the_server()
    {
        Create("a.etcd/member/snap/db");
        Assert.Contains("a.etcd\" not empty", (await RestoreAsync()).Text, StringComparison.Ordinal);
        Directory.Delete(Name + ".etcd", recursive: true);
        Assert.Equal(0, (await RestoreAsync()).Code);
        Assert.True(File.Exists(Path.Combine(Starter.Run("--name", Name).Options.DataDir, "member", "format")));
    }

    [Theory]
    [InlineData(".etcd")]
    [InlineData(".etcdnet")]
    public async Task A_directory_that_lost_its_member_causes_a_warning_and_can_be_restored(string suffix)
    {
        string data = Name + suffix;
        Assert.Equal(0, (await RestoreAsync("--data-dir", data)).Code);
        Assert.DoesNotContain(Lost, Starter.Run("--name", Name).Error, StringComparison.Ordinal);
        Directory.Delete(Path.Combine(data, "member"), recursive: true);
        Assert.Contains(Lost, Starter.Run("--name", Name).Error, StringComparison.Ordinal);
        Assert.Contains(Lost, Starter.Run("--data-dir", data).Error, StringComparison.Ordinal);
        Assert.Equal(0, (await RestoreAsync("--data-dir", data)).Code);
        Assert.DoesNotContain(Lost, Starter.Run("--data-dir", data).Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Falling_back_to_the_directory_of_etcd_after_a_loss_names_both()
    {
        Assert.Equal(0, (await RestoreAsync()).Code);
        Directory.Delete(Path.Combine(Name + ".etcdnet", "member"), recursive: true);
        Create("a.etcd/member/snap/db");
        Assert.Matches(@"old copy(?=.*a\.etcdnet\b)(?=.*a\.etcd\b)", Starter.Run("--name", Name).Error);
    }

    private void Create(params string[] files)
    {
        foreach (string path in files.Select(_directory.At))
        {
            Directory.CreateDirectory(Path.GetDirectoryName(path)!);
            File.WriteAllText(path, "x");
        }
    }

    private Task<(int Code, string Text)> RestoreAsync(params string[] flags)
    {
        string file = _directory.At("s.db");
        File.WriteAllBytes(file, SampleSnapshot.Saved);
        string[] member = ["--name", Name, "--initial-cluster", $"{Name}=http://localhost:2380"];
        return RunAsync(["snapshot", "restore", file, .. member, .. flags]);
    }

    private static async Task<(int Code, string Text)> RunAsync(params string[] arguments)
    {
        using var text = new StringWriter();
        var terminal = new CommandTerminal(new Dictionary<string, string>(), TextReader.Null, text, text);
        return (await CommandRunner.RunAsync(arguments, terminal), text.ToString());
    }
}
