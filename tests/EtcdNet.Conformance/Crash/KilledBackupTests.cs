using EtcdNet.Conformance.Commands;
using EtcdNet.Conformance.Maintenance;
using EtcdNet.Testing;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Crash;

/// <summary>
/// Sends SIGKILL at random moments during backups and restores. ETCDNET_KILL_ROUNDS sets the number of rounds.
/// </summary>
public sealed class KilledBackupTests(ITestOutputHelper output) : IDisposable
{
    private const int KillsMax = 6;
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);
    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task What_has_the_name_of_a_backup_is_whole_and_a_restore_can_be_repeated()
    {
        ServerTarget.RequireEtcdNet();
        int seed = TestSeed.Next();
        output.WriteLine($"seed {seed}");
        var random = new Random(seed);
        string place = _directory.At("backups");
        await using ServerProcess server = await ServerProcess.StartAsync(null, null, "--backup-interval", "1s", "--backup-retention", "3", "--backup-log", "--backup-dir", place);
        using var client = new EtcdClient(server.ClientUrl);
        await ServerContents.FoundAsync(client, random, 20_000);
        (long compacted, long last) = await ServerContents.FillAsync(client, random, 20_000, txns: 40);
        string expected = await ServerContents.ReportAsync(client, compacted + 1, last);
        int rounds = Soak.Size("ETCDNET_KILL_ROUNDS", 3, soak: 20);
        for (int round = 0; round < rounds; round++)
        {
            // The second half of the file is written too quickly to observe.
            long bytes = random.NextInt64(new FileInfo(await NewestAsync(place, last)).Length / 2);
            await Deadline.UntilAsync(() => Task.FromResult(UnfinishedBytes(place) >= bytes), s_limit);
            await server.KillAsync();
            foreach (string backup in Directory.EnumerateFiles(place, "*.db"))
                await EtcdNetCommand.SucceedAsync("snapshot", "verify", backup);
            await server.StartAsync();
        }
        string file = await NewestAsync(place, last);
        await server.KillAsync();

        int kills = 0;
        for (int round = 0; round < rounds; round++)
            kills += await RestoreAsync(file, random, expected, compacted + 1, last);
        output.WriteLine($"{kills} restores were killed");
        Assert.True(kills > 0, "no restore was killed before it was done");
    }

    private async Task<int> RestoreAsync(string file, Random random, string expected, params long[] revisions)
    {
        ServerPlace restored = ServerPlace.OnLoopback("restored");
        string directory = _directory.At("restored");
        string[] command =
            ["snapshot", "restore", file, "--bump-revision=0", "--data-dir", directory,
                .. EtcdNetCommand.FlagsOf(restored)];
        int kills = 0;
        for (; kills < KillsMax; kills++)
        {
            long bytes = random.Next(30 << 20);
            await using Command restore = Command.Start(ServerTarget.EtcdNet.Binary, command);
            Task<CommandResult> end = restore.FinishAsync(s_limit);
            await Deadline.UntilAsync(() => Task.FromResult(end.IsCompleted || BytesOnDisk.Of(directory) >= bytes), s_limit);
            restore.Kill();
            if ((await end).ExitCode == 0)
                break;
        }
        // The last kill may have come after the restore finished but before the process exited.
        if (kills == KillsMax && !Directory.Exists(Path.Combine(directory, "member")))
            await EtcdNetCommand.SucceedAsync(command);
        await using (ServerProcess member = ServerProcess.Create(ServerTarget.UnderTest, restored, directory))
        {
            await member.StartAsync();
            using var client = new EtcdClient(member.ClientUrl);
            Assert.Equal(expected, await ServerContents.ReportAsync(client, revisions));
        }
        Directory.Delete(directory, recursive: true);
        return kills;
    }

    /// <summary>Waits for a complete backup of a revision and returns its path.</summary>
    private static async Task<string> NewestAsync(string place, long revision)
    {
        string? file = null;
        await Deadline.UntilAsync(() => Task.FromResult((file = Directory.EnumerateFiles(place, $"*_{revision}.db").FirstOrDefault()) is not null), s_limit);
        return file!;
    }

    private static long UnfinishedBytes(string place)
    {
        try
        {
            return Directory.Exists(place) ? new DirectoryInfo(place).EnumerateFiles("*.db.part").Sum(static file => file.Length) : -1;
        }
        catch (FileNotFoundException)
        {
            return -1; // The backup was renamed to its final name.
        }
    }
}
