namespace EtcdNet.Cluster.Tests.Procedures;

/// <summary>A step of the manual.</summary>
/// <param name="Name">Its name in the table.</param>
/// <param name="Script">A script for <see cref="Site.TryAsync"/>, or one of the service's commands.</param>
/// <param name="Host">The host that it is for; 0 if it runs on the operator's machine.</param>
internal sealed record Step(string Name, string Script, int Host = 0)
{
    public const string Stop = "systemctl stop", Start = "systemctl start", Restart = "systemctl restart";

    /// <summary>The directory of <c>etcdnet init</c> that the step uses. It also has the operator's backups.</summary>
    public string Folder { get; init; } = "cluster";

    public override string ToString() => Host == 0 ? Name : $"{Name} {Host}";
}

/// <summary>A run of a procedure.</summary>
/// <param name="Procedure">The procedure.</param>
/// <param name="Mistake">The description of the mistake.</param>
/// <param name="Steps">The steps that the operator takes.</param>
/// <param name="FirstAffected">The index of the first step that the mistake can affect; null without a mistake.</param>
internal sealed record Row(Procedure Procedure, string Mistake, Step[] Steps, int? FirstAffected)
{
    public override string ToString() => $"{Procedure.Name}: {Mistake}";
}

/// <summary>A procedure of docs/operations/secure-maintenance.md or backup-restore.md.</summary>
internal sealed record Procedure(string Name, Step[] Steps)
{
    private const string Config = "--config-file etc/etcdnet.yml";
    private const string CopyBackups = "cp -pr $folder/backups host$host/all";

    private static readonly int[] s_hosts = [1, 2, 3];

    private static readonly Step s_client = new("copy to the client", "copy_client $folder");

    public static Procedure[] All =>
    [
        new("rotate",
        [
            Cert("rotate trust"), .. CopyFiles("trust"), s_client with { Name = "copy trust to the client" },
            Cert("rotate reissue"), .. CopyFiles("reissue"), s_client with { Name = "copy reissue to the client" },
            Cert("rotate drop", "cp -r ../saved/client rejected/old-root"), .. CopyFiles("drop"),
            s_client with { Name = "copy drop to the client" }, Cert("rotate verify"),
        ]),
        new("move",
        [
            Cert("move etcd3=127.0.0.5"),
            new("member update", "etcdnet member update etcd$host --peer-urls https://127.0.0.5:$peer_port", 3),
            new("stop", Step.Stop, 3),
            new("move the data to", "mv host3/lib/etcd3.etcdnet host$host/lib", 5),
            new("install the folder on", "cp $folder/etcd3/* host$host/etc", 5),
            new("restart", Step.Restart, 5),
            .. s_hosts[..2].Select(static host =>
                new Step("copy etcdnet.yml to", $"cp $folder/etcd{host}/etcdnet.yml host$host/etc", host)),
            s_client,
        ])
        {
            Hosts = [1, 2, 5],
            // With the old address, the member could receive no snapshot, or the next restore would leave it out.
            Check = "id_of 5; for n in 1 2 5; do grep '^initial-cluster:.*//127.0.0.5:' host$n/etc/etcdnet.yml; done",
        },
        new("restore the latest state",
        [
            // The first member is already down.
            .. SetAside().Skip(1),
            .. Each("collect the backups of", "mkdir -p cluster/backups; cp -pr host$host/backups/. cluster/backups"),
            new("copy the backups first to", CopyBackups, 1),
            .. Each("copy the backups to", CopyBackups).Skip(1),
            new("restore first", $"cd host$host; etcdnet snapshot restore all {Config} | tee ../printed", 1),
            new("start", Step.Start, 1),
            new("note the flags", "sed -n 's/^Restore the other members with: //p' printed > flags"),
            .. Restore(s_hosts[1..], $"cd host$host; etcdnet snapshot restore all {Config} $(cat ../flags)"),
        ])
        {
            // The backups of the first member lack this write.
            Before = [new("stop", Step.Stop, 1), new("write", "etcdnet put /late changed; touch printed flags")],
            Keys = "/early=1 /late=changed",
        },
        new("restore a snapshot",
        [
            .. SetAside(),
            .. Restore(s_hosts, $"cd host$host; etcdnet snapshot restore ../$folder/saved.db {Config}"),
        ])
        {
            Before = [new("lose a key", "etcdnet del /late")],
        },
        new("renew", [Cert("renew"), .. CopyFiles("the files"), s_client]),
        new("revoke", [Cert("revoke orders", "cp -r $folder/clients/orders rejected"), .. CopyFiles("the files")]),
    ];

    /// <summary>The events that lead to the procedure.</summary>
    public Step[] Before { get; init; } = [];

    /// <summary>The hosts of the members afterwards.</summary>
    public int[] Hosts { get; init; } = s_hosts;

    /// <summary>The keys and values afterwards.</summary>
    public string Keys { get; init; } = "/early=1 /late=2";

    /// <summary>A further condition of an intact cluster, as a script.</summary>
    public string Check { get; init; } = "true";

    /// <summary>Returns the correct run, and a run for each mistake in each step.</summary>
    public IEnumerable<Row> Rows()
    {
        yield return new(this, "no mistake", Steps, null);
        foreach ((int i, Step step) in Steps.Index())
        {
            Step[] before = Steps[..i], after = Steps[(i + 1)..];
            var skipped = new Row(this, $"{step}, skipped", [.. before, .. after], i);
            yield return skipped;
            if (step.Host != 0)
            {
                // The first host has had its turn, so no later step repairs it.
                Step misplaced = step with { Host = step.Host == 1 ? 2 : 1 };
                yield return skipped with
                {
                    Mistake = $"{step}, on host {misplaced.Host}",
                    Steps = [.. before, misplaced, .. after],
                };
            }
            if (step.Script.Contains("$folder"))
            {
                // An operator who changes the outdated folder also takes the remaining files from it.
                var rest = step.Script.Contains("--output") ? after.Select(Outdated) : after;
                Step[] steps = [.. before, Outdated(step), .. rest];
                yield return skipped with { Mistake = $"{step}, outdated", Steps = steps };
            }
        }

        static Step Outdated(Step step) => step with { Folder = "outdated" };
    }

    private static Step Cert(string words, string then = "") =>
        new($"cert {words}", $"etcdnet cert {words} --output $folder\n{then}");

    private static IEnumerable<Step> Each(string name, string script) =>
        s_hosts.Select(host => new Step(name, script.Replace("NAME", $"etcd{host}"), host));

    private static IEnumerable<Step> CopyFiles(string what) =>
        Each($"copy {what} to", "install -m 600 $folder/NAME/*.crt $folder/NAME/*.crl host$host/etc");

    private static IEnumerable<Step> SetAside() => Each("stop", Step.Stop)
        .Zip(Each("set the data aside on", "cd host$host/lib/NAME.etcdnet; mv member old"))
        .SelectMany(static pair => (Step[])[pair.First, pair.Second]);

    private static IEnumerable<Step> Restore(int[] hosts, string script) =>
        hosts.SelectMany(host => (Step[])[new("restore", script, host), new("start", Step.Start, host)]);
}
