using System.Diagnostics;
using System.Globalization;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Benchmarks;

/// <summary>Measures how soon a member that lost its volume votes again. Arguments: [megabytes, 100].</summary>
internal static class RejoinRun
{
    /// <summary>Replaces each of three members in turn.</summary>
    public static async Task RunAsync(string[] args)
    {
        int keys = (args.Length > 0 ? int.Parse(args[0], CultureInfo.InvariantCulture) : 100) * 1000;
        using var directory = new TempDirectory();
        await File.WriteAllTextAsync(directory.At("token"), Guid.NewGuid().ToString());
        ServerPlace[] places = [.. Enumerable.Range(0, 3).Select(static i => ServerPlace.OnLoopback($"m{i}"))];
        await using ServerProcess first = Create(0), second = Create(1), third = Create(2);
        ServerProcess[] members = [first, second, third];
        await Task.WhenAll(members.Select(static member => member.StartAsync()));
        using (var client = new EtcdClient(first.ClientUrl))
            await new Filler(client).PutAsync(keys, 1000, static i => i);
        Console.WriteLine($"{keys:N0} values of 1,000 B\n{"lost",-10} {"caught up, s",13} {"votes, s",9} {"db MB",6}");
        foreach (ServerProcess member in members)
            await ReplaceAsync(member);

        ServerProcess Create(int i) => ServerProcess.Create(
            ServerTarget.EtcdNet, places[i] with { InitialCluster = "" }, null,
            "--etcdnet-join", string.Join(',', places.Select(static place => place.PeerUrl)),
            "--etcdnet-join-token-file", directory.At("token"));
    }

    private static async Task ReplaceAsync(ServerProcess member)
    {
        using EtcdClient before = new(member.ClientUrl), after = new(member.ClientUrl);
        var status = (await before.StatusAsync()).Answer;
        string role = status.Leader == status.Header.MemberId ? "leader" : "follower";
        await member.KillAsync();
        Directory.Delete(member.DataDirectory, recursive: true);
        var watch = Stopwatch.StartNew();
        await member.StartAsync();
        double ready = watch.Elapsed.TotalSeconds;
        await Deadline.UntilAsync(
            async () => !(status = (await after.StatusAsync()).Answer).IsLearner, TimeSpan.FromMinutes(10));
        Console.WriteLine($"{role,-10} {ready,13:0.0} {watch.Elapsed.TotalSeconds,9:0.0} {status.DbSize / 1e6,6:0}");
    }
}
