using System.Text.RegularExpressions;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Commands;

/// <summary>Restores a member twice with the same flags and backup directory, following the printed advice.</summary>
public sealed partial class RepeatedRestoreTests : IDisposable
{
    private static readonly string[] s_bump = ["--bump-revision", "1000000000", "--mark-compacted"];

    private readonly TempDirectory _directory = new();
    private readonly ServerPlace _place = ServerPlace.OnLoopback("m");
    private int _restores;

    private string Backups => _directory.At("backups");

    private string Data => _directory.At($"data{_restores}");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task The_second_restore_finds_its_source_and_avoids_the_revisions_of_the_first()
    {
        ServerTarget.RequireEtcdNet();
        Assert.Equal(6, await RunMemberAsync(puts: 5));
        string[] source = Directory.GetFiles(Backups);
        CommandResult first = await RestoreAsync(["--to-revision", "5", .. s_bump]);
        Assert.DoesNotContain("Warning", first.Error, StringComparison.Ordinal);
        Assert.Equal(1_000_000_006, await RunMemberAsync(puts: 1));
        Assert.Empty(source.Except(Directory.GetFiles(Backups)));

        CommandResult latest = await EtcdNetCommand.RunAsync("snapshot", "restore", Backups, "--data-dir", Data + "x");
        string current = NewestHistory().Match(latest.Error).Groups[1].Value;
        Assert.True(latest.ExitCode == 1 && current.Length > 0, latest.Error);
        Assert.StartsWith("Restored revision 1000000006 ", (await RestoreAsync(current.Split(' '))).Output);

        CommandResult reused = await RestoreAsync(["--to-revision", "3", .. s_bump]);
        Assert.Contains("with --bump-revision 2999999997 --mark-compacted", reused.Error, StringComparison.Ordinal);
        CommandResult second = await RestoreAsync(["--to-revision", "3"]);
        Assert.EndsWith(" --bump-revision 2999999997 --mark-compacted", second.Output.Trim(), StringComparison.Ordinal);
        CommandResult other = await RestoreAsync(second.Output.Split("other members with: ")[1].Trim().Split(' '));
        Assert.DoesNotContain("Warning", other.Error, StringComparison.Ordinal);
        Assert.Equal(3_000_000_001, await RunMemberAsync(puts: 1));
    }

    [Fact]
    public async Task A_file_is_restored_again_above_the_first_restore_or_with_a_number_for_all_members()
    {
        ServerTarget.RequireEtcdNet();
        await RunMemberAsync(puts: 1);
        string file = _directory.At("saved.db"), settings = _directory.At("member.yml");
        File.Copy(Assert.Single(Directory.GetFiles(Backups, "*.db")), file);
        await File.WriteAllTextAsync(settings, $"backup-dir: {Backups}");
        Assert.Equal(0, (await RestoreFileAsync()).ExitCode);
        Assert.InRange(await RunMemberAsync(puts: 1), 1_000_000_001, 1_000_000_002);
        Assert.StartsWith("The revision was increased to 3000000000,", (await RestoreFileAsync()).Output);

        string cluster = $"--initial-cluster={_place.InitialCluster},n={ServerPlace.OnLoopback("n").PeerUrl}";
        CommandResult refused = await RestoreFileAsync(cluster);
        Assert.Equal((1, false), (refused.ExitCode, Directory.Exists(Path.Combine(Data, "member"))));
        CommandResult followed =
            await RestoreFileAsync([cluster, .. refused.Error.Split("flag: ")[1].Trim().Split(' ')]);
        Assert.Matches("^The revision was increased to (2999999999|3000000000),", followed.Output);
        Assert.DoesNotContain("clients may have seen", followed.Error, StringComparison.Ordinal);

        Task<CommandResult> RestoreFileAsync(params string[] flags)
        {
            _restores++;
            return EtcdNetCommand.RunAsync([
                "snapshot", "restore", file, "--config-file", settings, "--data-dir", Data,
                .. EtcdNetCommand.FlagsOf(_place), .. flags,
            ]);
        }
    }

    /// <summary>Runs the member until it has a backup, writes, and returns the last revision.</summary>
    private async Task<long> RunMemberAsync(int puts)
    {
        await using ServerProcess server = ServerProcess.Create(ServerTarget.UnderTest, _place, Data,
            "--backup-dir", Backups, "--backup-interval", "1h", "--backup-retention", "1", "--backup-log");
        await server.StartAsync();
        await Deadline.UntilAsync(
            () => Task.FromResult(server.Log.Contains("saved and verified a backup", StringComparison.Ordinal)),
            TimeSpan.FromMinutes(2));
        using var client = new EtcdClient(server.ClientUrl);
        long revision = 0;
        for (int i = 0; i < puts; i++)
            revision = (await client.PutAsync("k", "v")).Answer.Header.Revision;
        Assert.Equal(0, await server.TerminateAsync());
        return revision;
    }

    private async Task<CommandResult> RestoreAsync(string[] flags)
    {
        _restores++;
        CommandResult result = await EtcdNetCommand.RunAsync(
            ["snapshot", "restore", Backups, "--data-dir", Data, .. EtcdNetCommand.FlagsOf(_place), .. flags]);
        Assert.True(result.ExitCode == 0, result.Error);
        return result;
    }

    // Both histories can begin in the same second, and the file names then do not show which one began last.
    [GeneratedRegex(@"(--cluster-id \w+ --history [0-9a-f]{16}): .*from revision 1000000005,")]
    private static partial Regex NewestHistory();
}
