using EtcdNet.Testing;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Xunit.Sdk;

namespace EtcdNet.Cluster.Tests.ClientLibrary.Faults;

/// <summary>
/// Takes the client through faults of three members with mutual TLS and passwords, and compares what it reported with
/// the store's history. The seed determines the faults and the operations, but not their timing.
/// ETCDNET_CLIENT_ROUNDS sets the least number of faults.
/// </summary>
[DependsOnTime]
public sealed class ClientFaultTests(ITestOutputHelper output)
{
    private const int TokenSeconds = 3;
    private const int ExtraRoundsMax = 8;

    public static TheoryData<string, string> Rows =>
        [.. Soak.Rows([("etcdnet", "jwt")], ("etcdnet", "simple"), ("etcd", "jwt"), ("etcd", "simple"))];

    [Theory]
    [MemberData(nameof(Rows))]
    public async Task Writes_events_and_locks_stay_correct_through_faults(string server, string tokens)
    {
        int seed = TestSeed.Next();
        Fault[] faults = Enum.GetValues<Fault>();
        int rounds = Soak.Size("ETCDNET_CLIENT_ROUNDS", faults.Length, soak: 24);
        output.WriteLine($"seed {seed}, at least {rounds} rounds");
        var random = new Random(seed + server.Length);
        using var files = new TempDirectory();
        await File.WriteAllTextAsync(files.At("key"), new string('k', 64), TestContext.Current.CancellationToken);
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new()
        {
            Target = server == "etcd" ? ServerTarget.Oracle : ServerTarget.EtcdNet,
            MemoryMebibytes = server == "etcd" ? 0 : 256,
            HasNamespaces = true,
            HasTls = true,
            HasAuthentication = true,
            // A simple token ends when it is unused or its member restarts, and a JWT also ends while it is in use.
            Flags = tokens == "jwt"
                ? [$"--auth-token=jwt,sign-method=HS256,priv-key={files.At("key")},ttl={TokenSeconds}s"]
                : [$"--auth-token-ttl={TokenSeconds}"],
        });
        await using var run = new FaultRun(cluster, new Random(random.Next()), TimeSpan.FromSeconds(TokenSeconds));
        try
        {
            await run.StartAsync();
            // Whether a fault leads to a situation depends on the timing, so continue until each has occurred.
            for (int round = 0; round < rounds || (run.Missing.Any() && round < rounds + ExtraRoundsMax); round++)
            {
                if (round % faults.Length == 0)
                    random.Shuffle(faults);
                output.WriteLine(await run.PlayAsync(faults[round % faults.Length]));
            }

            await run.FinishAsync();
        }
        catch (Exception error) when (error is not SkipException)
        {
            throw new InvalidOperationException($"seed {seed}: {error.Message}\nlogs: {cluster.Logs}", error);
        }
        finally
        {
            output.WriteLine(run.Summary);
        }

        Assert.Empty(run.Missing);
    }
}
