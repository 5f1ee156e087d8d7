using EtcdNet.Testing;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Containers.Tests;

/// <summary>
/// Follows <c>docker/README.md</c> and the recovery page's procedures for Compose on a real engine, and checks the
/// outcome of each section.
/// </summary>
[Collection(nameof(DockerEngine))]
public sealed class ReadmeTests(DockerEngine engine, ITestOutputHelper output)
{
    private const string Greeting = "etcdctl get greeting --print-value-only";

    [Fact]
    public async Task The_page_works_from_top_to_bottom()
    {
        (string Section, Func<Shell, Task> Check)[] steps =
        [
            ("Run one member", SingleMemberKeptItsDataAsync),
            ("Run three members", ClusterSurvivesFaultsAsync),
            ("Require a password", static shell => shell.AssertRejectedAsync(Greeting, "user name is empty")),
            ("Enable TLS", OnlyTlsWorksAsync),
            ("Back up", DamagedBackupIsNotRestoredAsync),
            ("Restore", BackupIsRestoredAsync),
            ("Let members replace themselves", RecoveryWorksWithJoiningAsync),
            ("Upgrade or change a setting", SettingIsChangedAsync),
            ("Other maintenance", ExportHoldsDataAsync),
            ("Remove the cluster", ClusterIsRemovedAsync),
            ("Choose an image", DefaultImageRunsWithoutRootAsync),
        ];
        Assert.Equal(Readme.Sections, steps.Select(static step => step.Section));
        await using Shell shell = await Shell.OpenAsync(engine);
        foreach ((string section, Func<Shell, Task> check) in steps)
        {
            output.WriteLine($"{DateTime.UtcNow:T} {section}");
            await shell.FollowAsync(section);
            await check(shell);
        }
    }

    [Fact]
    public async Task A_cluster_without_automatic_joining_is_restored_and_recovered_while_Kubernetes_runs()
    {
        string witness = $"'{Witness.Require()}' ../../witness";
        await using Shell shell = await Shell.OpenAsync(engine);
        await shell.RunAsync("cd docker");
        await shell.FollowAsync("Run three members");
        try
        {
            await shell.RunAsync($"ETCDCTL_ENDPOINTS=http://127.0.0.1:2379 {witness} start; {witness} write saved");
            await shell.FollowAsync("Back up");
            await shell.RunAsync($"{witness} write later");
            await shell.FollowAsync("Restore");
            await shell.RunAsync($"{witness} check saved later");

            await ReplaceMemberAsync(shell, Readme.ScriptOf("Replace a member with Compose"));
            await shell.RunAsync($"{witness} check saved");

            await LoseQuorumAsync(shell, $"docker compose stop etcd1; {witness} write lost");
            await shell.RunAsync(Readme.ScriptsOf("Let members replace themselves")[0]);
            await RecoverQuorumAsync(shell);
            await shell.RunAsync($"{witness} check saved lost");
        }
        finally
        {
            await shell.RunAsync($"{witness} stop");
        }
    }

    [Fact]
    public async Task A_cold_build_starts_with_TLS_and_a_password()
    {
        await using Shell shell = await Shell.OpenAsync(engine);
        for (int builds = Soak.Size("ETCDNET_COLD_BUILDS", 1, soak: 5); builds > 0; builds--)
            await BuildColdAsync(shell);
        await shell.RunAsync("""
            sh certificates.sh
            ETCD_TLS_DIR=./tls/members ETCD_ROOT_PASSWORD=secret docker compose up -d --wait
            export ETCDCTL_CACERT=tls/ca.crt ETCDCTL_USER=root:secret
            """);
        await AssertOneClusterAsync(shell);
        await shell.AssertRejectedAsync($"env -u ETCDCTL_USER {Greeting}", "user name is empty");
        // A member that changes its scheme without "member update" reports that.
        const string Advice = "member update [0-9a-f]* --peer-urls=http://etcd3:2380";
        Assert.DoesNotContain("member update", await shell.RunAsync("docker compose logs"));
        await shell.RunAsync("docker compose up -d --no-deps etcd3");
        await shell.UntilAsync($"docker compose logs etcd3 | grep '{Advice}'");
    }

    private static async Task BuildColdAsync(Shell shell)
    {
        await shell.RunAsync("""
            [ -f compose.cluster.yaml ] || cd docker
            export COMPOSE_FILE=compose.cluster.yaml
            docker compose down --volumes
            docker images --format '{{.Repository}}:{{.Tag}}' etcdnet | xargs -r docker rmi
            """);
        // Pruning skips the records that the previous build has not released yet.
        await shell.UntilAsync("""
            docker builder prune --all --force
            docker system df --format '{{.Type}} {{.TotalCount}}' | grep -x 'Build Cache 0'
            """);
        Assert.DoesNotContain("CACHED", await shell.RunAsync("docker compose up --build --no-start 2>&1"));
    }

    private static async Task SingleMemberKeptItsDataAsync(Shell shell)
    {
        await shell.RunAsync("docker compose up -d");
        Assert.Equal("hello", await shell.UntilAsync(Greeting));
        await shell.RunAsync("docker compose down");
    }

    private static async Task ClusterSurvivesFaultsAsync(Shell shell)
    {
        await AssertOneClusterAsync(shell);
        string containers = await shell.RunAsync("docker compose ps -q");
        await shell.RunAsync("docker compose up -d --build --wait");
        Assert.Equal(containers, await shell.RunAsync("docker compose ps -q"));

        string leader = await shell.UntilAsync("""
            docker compose exec etcd1 etcdctl endpoint status --cluster | grep ', true, false,' | grep -o 'etcd[123]'
            """);
        await shell.RunAsync($"docker compose kill {leader}");
        await shell.UntilAsync("etcdctl put leader killed");

        // After down and up, clients are served although one member cannot start.
        await shell.RunAsync("""
            docker compose down
            echo 'services: {etcd2: {command: [etcdnet, --broken], restart: "no"}}' > broken.yaml
            docker compose -f compose.cluster.yaml -f broken.yaml up -d
            """);
        Assert.Equal("killed", await shell.UntilAsync("etcdctl get leader --print-value-only"));
        // The next section restarts this member, with a backup in its data directory.
        await shell.RunAsync("sh etcdctl.sh etcd1 snapshot save backup.db");
    }

    private static async Task OnlyTlsWorksAsync(Shell shell)
    {
        await AssertOneClusterAsync(shell);
        Assert.DoesNotContain("http://", await shell.RunAsync("etcdctl member list"));
        await shell.AssertRejectedAsync("curl -fsS http://127.0.0.1:2379/version", "curl:");
        Assert.Equal("700", await shell.RunAsync("stat -c %a tls"));
        // Repeating the section is harmless, and renews the certificates with all earlier names.
        await shell.RunAsync("sh certificates.sh renewed.test");
        await shell.FollowAsync("Enable TLS");
        await shell.RunAsync("openssl x509 -text -in tls/members/server.crt | grep DNS:renewed.test");
        await shell.UntilAsync(
            "curl -fsS --cacert tls/ca.crt --resolve renewed.test:2379:127.0.0.1 https://renewed.test:2379/version");
    }

    private static async Task DamagedBackupIsNotRestoredAsync(Shell shell)
    {
        await shell.RunAsync("etcdctl put greeting later; mv backup.db intact.db; head -c 9000 intact.db > backup.db");
        await shell.AssertRejectedAsync(Readme.ScriptOf("Restore"), "Error:");
        await shell.AssertRejectedAsync("export COMPOSE_FILE=compose.yaml\n" + Readme.ScriptOf("Restore"), "etcd1");
        Assert.Equal("later", await shell.RunAsync($"mv intact.db backup.db; {Greeting}"));
    }

    private static async Task BackupIsRestoredAsync(Shell shell)
    {
        Assert.Equal("hello", await shell.RunAsync(Greeting));
        await AssertOneClusterAsync(shell);
        await shell.AssertRejectedAsync($"env -u ETCDCTL_USER {Greeting}", "user name is empty");
        // Prometheus scrapes the restored members. Their age also allows a change of the membership.
        await shell.UntilAsync("""
            started=$(docker inspect -f '{{.Created}}' $(docker compose ps -q etcd1) | date -f - +%s)
            members="process_start_time_seconds{job='etcd'} >= $started - 2 < time() - 12"
            curl -fsS http://127.0.0.1:9090/api/v1/query \
                --data-urlencode "query=count($members and up == 1 and etcd_server_has_leader == 1)" | grep -F ',"3"]'
            """);
        await ReplaceMemberAsync(shell, Readme.ScriptOf("Replace a member with Compose"));
    }

    /// <summary>Runs a script that must give etcd2, and no other member, a new ID.</summary>
    private static async Task ReplaceMemberAsync(Shell shell, string script)
    {
        await shell.RunAsync("sh etcdctl.sh etcd1 member list > members.txt");
        // The page says to repeat the block, which fails while a member has just started.
        await shell.UntilAsync(script);
        await AssertThreeVotersAsync(shell);
        string changed = await shell.RunAsync("etcdctl member list | grep -vFf members.txt");
        Assert.Matches(@"^\w+, started, etcd2,.*$", changed);
    }

    private static async Task LoseQuorumAsync(Shell shell, string beforeLoss = "") => await shell.RunAsync($"""
        sh etcdctl.sh etcd1 put greeting survived
        {beforeLoss}
        docker compose rm --stop --force etcd2 etcd3
        docker volume rm etcdnet-cluster_etcd3-data
        """);

    private static async Task RecoverQuorumAsync(Shell shell)
    {
        string[] scripts = Readme.ScriptsOf("Recover the quorum with Compose");
        Assert.Equal(2, scripts.Length);
        await shell.AssertRejectedAsync(scripts[0], "Nothing was changed");
        await shell.RunAsync("tar -tf secrets/etcd1-*.tar | grep /member/");
        await shell.RunAsync(scripts[1]);
        await AssertThreeVotersAsync(shell);
        Assert.Equal("survived", await shell.RunAsync(Greeting));
    }

    private static async Task AssertThreeVotersAsync(Shell shell)
    {
        await shell.UntilAsync("""
            for member in etcd1 etcd2 etcd3; do
              sh etcdctl.sh $member member list | grep -c ', started, .*, false$' | grep -x 3
            done
            """);
        await AssertOneClusterAsync(shell);
    }

    private static async Task RecoveryWorksWithJoiningAsync(Shell shell)
    {
        // A member that has lost its volume needs no procedure.
        await ReplaceMemberAsync(shell, """
            docker compose rm --stop --force etcd2
            docker volume rm -f etcdnet-cluster_etcd2-data
            docker compose up -d --wait --no-deps etcd2
            """);
        await ReplaceMemberAsync(shell, Readme.ScriptOf("Replace a member with Compose"));
        await LoseQuorumAsync(shell);
        await RecoverQuorumAsync(shell);
        await shell.AssertRejectedAsync($"env -u ETCDCTL_USER {Greeting}", "user name is empty");
        Assert.Equal("700", await shell.RunAsync("stat -c %a secrets"));
        // The restore procedure stays valid with the flag.
        await shell.RunAsync("etcdctl put greeting later");
        await shell.FollowAsync("Restore");
        Assert.Equal("hello", await shell.UntilAsync(Greeting));
        await shell.RunAsync("echo ETCD_QUOTA_BACKEND_BYTES=123456789 >> .env");
    }

    private static async Task SettingIsChangedAsync(Shell shell) => Assert.Equal(
        "3", await shell.RunAsync("docker compose logs | grep -c 'starting an etcd server.*123456789'"));

    private static async Task ExportHoldsDataAsync(Shell shell)
    {
        await AssertOneClusterAsync(shell);
        Assert.Matches("\"revision\":([2-9]|\\d\\d)", await shell.RunAsync("""
            docker compose run -T --rm --no-deps -v etcd-export:/etcd-data etcd3 \
                etcdnet snapshot status -w json /etcd-data/etcd3/member/snap/db
            """));
    }

    private static async Task ClusterIsRemovedAsync(Shell shell) =>
        Assert.Empty(await shell.RunAsync("docker ps -aq; docker volume ls -qf name=etcdnet-cluster"));

    private static async Task DefaultImageRunsWithoutRootAsync(Shell shell)
    {
        await shell.UntilAsync("docker inspect -f '{{.State.Health.Status}}' etcd | grep -x healthy");
        Assert.Equal("OK", await shell.RunAsync("etcdctl put greeting hello"));
        Assert.Equal("1654", await shell.RunAsync("docker inspect -f '{{.Config.User}}' etcd"));
    }

    /// <summary>Asserts that a write through HAProxy reaches all three members.</summary>
    private static async Task AssertOneClusterAsync(Shell shell)
    {
        string value = Guid.NewGuid().ToString();
        Assert.Equal($"OK\n{value}\n{value}\n{value}", await shell.RunAsync($"""
            etcdctl put probe {value}
            for member in etcd1 etcd2 etcd3; do
              sh etcdctl.sh $member get probe --print-value-only
            done
            """));
    }
}
