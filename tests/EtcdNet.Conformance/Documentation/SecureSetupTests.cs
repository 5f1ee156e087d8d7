using EtcdNet.Conformance.Packages;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Documentation;

/// <summary>
/// Follows the manual from <c>etcdnet init</c> to a renewal under load and a revert, on a system without etcdctl and
/// openssl. The package's service is the first member. The others are units with their own /etc/etcdnet.
/// </summary>
public sealed class SecureSetupTests
{
    private const string Install = """
        dpkg -i "$0"
        rm "$(command -v etcdctl)" "$(command -v openssl)"
        echo DOTNET_GCHeapHardLimit=10000000 >> /etc/default/etcdnet
        """;

    private const string StartOthers = """
        for m in etcd2 etcd3; do
          install -D -o etcdnet -m 600 -t /etc/$m cluster/$m/*
          systemd-run -p User=etcdnet -p BindPaths=/etc/$m:/etc/etcdnet -p Restart=on-failure \
            -p EnvironmentFile=/etc/default/etcdnet /usr/bin/etcdnet --config-file /etc/etcdnet/etcdnet.yml
        done
        """;

    private const string UpdateOthers =
        "for m in etcd2 etcd3; do install -o etcdnet -m 600 cluster/$m/*.cr[tl] /etc/$m; done";

    // Each write makes a new connection to one member, so it cannot avoid a member with a broken certificate.
    private const string StartLoad = """
        cp -r cluster old
        cat > load.sh <<'END'
        n=0
        until [ -e stop ]; do
          n=$((n + 1))
          ETCDCTL_ENDPOINTS=https://127.0.0.$((n % 3 + 1)):2379 etcdnet put /load/$n x >> written 2>> failed
        done
        END
        touch written; flock load.sh sh load.sh > /dev/null 2>&1 &
        head -n 3 < <(tail -n 0 -f written)
        """;

    private const string CheckRenewal = """
        head -n 9 < <(tail -n 0 -f written); touch stop; flock load.sh true
        diff /dev/null failed
        [ "$(etcdnet get --prefix /load/ --count-only)" = "$(wc -l < written)" ]
        serves() {
          curl -sS -w '%{certs}' --cacert cluster/ca/$4.crt --cert cluster/etcd$1/$3.crt --key cluster/etcd$1/$3.key \
            https://127.0.0.$1:$2/version > served
          grep -F "$(sed -n 2p cluster/etcd$1/$3.crt)" served
          if grep -F "$(sed -n 2p old/etcd$1/$3.crt)" served; then exit 1; fi
        }
        for n in 1 2 3; do serves $n 2379 server ca; serves $n 2380 peer peer-ca; done
        """;

    private const string OpenConsole = """
        cd /srv/cluster/clients/root
        export HOME=/srv
        store=$HOME/.pki/nssdb
        mkdir -p $store /etc/chromium/policies/managed
        echo '{"AutoSelectCertificateForUrls": ["{\"pattern\":\"*\",\"filter\":{}}"]}' \
          > /etc/chromium/policies/managed/test.json
        certutil -d sql:$store -N --empty-password
        certutil -d sql:$store -A -t C,, -n cluster -i ca.crt
        pk12util -d sql:$store -i client.p12 -w client.p12.password
        chromium --headless --no-sandbox --disable-gpu --virtual-time-budget=20000 --dump-dom https://127.0.0.1:2379
        """;

    [Fact]
    public async Task The_manual_leads_to_a_secure_cluster_without_other_programs()
    {
        ServerTarget.RequireNative();
        ThrowawayRoot.RequireSupport();
        Require.Program("chromium");
        Require.Program("pk12util");
        string package = await PackageScript.MakeAsync("deb");
        await using ThrowawayRoot root = await ThrowawayRoot.CreateAsync();
        await root.SucceedAsync("sh", "-ec", Install, package);

        await FollowAsync(root);

        string page = await root.SucceedAsync("sh", "-ec", OpenConsole);
        Assert.Contains("type=\"password\"", page, StringComparison.Ordinal);
        Assert.Equal("/app/size\n12\n", (await GetAsync("cluster/clients/root/client", "/app/size")).Output);
        Assert.Equal("/orders/17\npaid\n", (await GetAsync("old/clients/root/client", "/orders/")).Output);
        foreach (string rejected in (string[])["cluster/clients/orders/client", "old/clients/orders/client",
            "cluster/etcd1/server", "cluster/etcd1/peer"])
        {
            CommandResult result = await GetAsync(rejected, "/orders/");
            Assert.Equal((rejected, 1, ""), (rejected, result.ExitCode, result.Output));
        }

        Task<CommandResult> GetAsync(string identity, string prefix) => root.RunAsync(
            "etcdnet", "get", "--prefix", prefix, "--endpoints=https://127.0.0.1:2379", "--command-timeout=30s",
            "--cacert=/srv/cluster/ca/ca.crt", $"--cert=/srv/{identity}.crt", $"--key=/srv/{identity}.key");
    }

    private static Task FollowAsync(ThrowawayRoot root) => new Reader(
        root, "/srv",
        new Mark("scp -r cluster/etcd1 127.0.0.1:") { Instead = "cp -r cluster/etcd1 ." },
        new Mark("sudo systemctl restart") { Before = StartOthers },
        // The copy's root file system is an overlay, about which the check rightly warns.
        new Mark("sudo etcdnet config check") { Instead = "check" },
        new Mark("etcdnet status")
        {
            Before = "export ETCDCTL_DIAL_TIMEOUT=30s ETCDCTL_COMMAND_TIMEOUT=30s",
            NotYet = "the members are starting",
        },
        new Mark("etcdnet cert renew") { Before = StartLoad },
        new Mark("sudo install -o etcdnet -m 600 etcd1/*.crt") { Before = UpdateOthers },
        new Mark("for host in $hosts; do ssh $host") { NotHere = "there is no SSH server" },
        new Mark("grep -F -e") { NotHere = "RevertTests runs it" },
        new Mark("etcdnet revert /app/ --source backups")
        {
            Instead = "etcdnet revert /app/ --source before.db",
            Before = """
                ETCDCTL_ENDPOINTS=${ETCDCTL_ENDPOINTS%%,*} etcdnet snapshot save before.db
                etcdnet del --prefix /app/
                """,
        },
        new Mark("etcdnet load app.json") { Before = "etcdnet del --prefix /app/" },
        new Mark("etcdnet cert revoke") { Before = CheckRenewal })
        .FollowAsync(
        [
            "docs/operations/secure-cluster.md except #Static bootstrap",
            "docs/operations/secure-maintenance.md#Renew the certificates",
            "docs/operations/secure-maintenance.md#Copy the files",
            "docs/operations/secure-maintenance.md#Revoke a certificate",
            "docs/operations/secure-maintenance.md#Copy the files",
            "docs/operations/undo.md",
        ]);
}
