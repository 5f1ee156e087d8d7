using System.Text.Json;
using EtcdNet.Testing;

namespace EtcdNet.Containers.Tests;

/// <summary>Runs the files in <c>shapes/</c>, which are written for other images, with our images.</summary>
[Collection(nameof(DockerEngine))]
public sealed class DropInTests(DockerEngine engine)
{
    private const string DropIn = "etcdnet:test-drop-in";
    private const string Default = "etcdnet:test";
    private const string Etcd = "etcdnet:test-etcd";
    private const string Certificates = "--cacert pki/ca.crt --cert pki/server.crt --key pki/server.key";

    private static Task? s_images;

    public static TheoryData<string, string, string, string> Shapes =>
    [
        .. Soak.Rows(
            [
                ("milvus", DropIn, DropIn, ""), ("apisix", Default, Default, ""),
                ("bitnami-secret", DropIn, DropIn, "--user root:secret"), ("kubeadm", Etcd, DropIn, Certificates),
                ("statefulset", DropIn, DropIn, ""),
            ],
            ("apisix", DropIn, DropIn, ""), ("kubeadm", DropIn, DropIn, Certificates),
            ("statefulset", Etcd, DropIn, "")),
    ];

    [Theory]
    [MemberData(nameof(Shapes))]
    public async Task Data_and_access_rules_survive_down_and_up(string shape, string first, string second, string login)
    {
        await using Shell shell = await OpenAsync(shape, first);
        await shell.RunAsync("docker compose up -d --wait");
        await shell.UntilAsync($"etcdctl {login} put shape {shape}");
        await shell.RunAsync($"docker compose down; export IMAGE={second}; docker compose up -d --wait");
        Assert.Equal(shape, await shell.UntilAsync($"etcdctl {login} get shape --print-value-only"));
        if (login == Certificates)
        {
            await shell.RunAsync("for probe in livez readyz health; do curl -fsS http://127.0.0.1:2381/$probe; done");
            await shell.AssertRejectedAsync("curl -fsS --cacert pki/ca.crt https://127.0.0.1:2379/version", "curl:");
        }
        else if (login.Length > 0)
        {
            await shell.AssertRejectedAsync("etcdctl get shape", "user name is empty");
        }
    }

    [Fact]
    public async Task A_volume_that_Bitnami_wrote_is_imported_or_reported()
    {
        await using Shell shell = await OpenAsync("apisix", DropIn);
        await shell.RunAsync($"""
            docker compose create
            docker run -d --name old --user 1001 -v apisix_data:/bitnami/etcd {Etcd} etcd --data-dir /bitnami/etcd/data
            """);
        await shell.UntilAsync("docker exec old etcdctl put route kept");
        await shell.RunAsync("docker stop old");
        await shell.RunAsync($"IMAGE={Default} docker compose up -d");
        await shell.UntilAsync("docker inspect -f '{{.State.ExitCode}}' $(docker compose ps -aq) | grep -x 1");
        await shell.RunAsync("docker compose logs | grep 'fatal.*/bitnami/etcd/data'");
        await shell.RunAsync("docker compose up -d");
        Assert.Equal("kept", await shell.UntilAsync("etcdctl get route --print-value-only"));
    }

    [Theory]
    [InlineData(Default)]
    [InlineData(DropIn)]
    public async Task Any_user_can_run_a_member_on_a_directory_of_its_own(string image)
    {
        await using Shell shell = await OpenAsync("milvus", image);
        await shell.RunAsync($"docker run -d --name own --user 1000:1000 --tmpfs /var/lib/etcd:uid=1000 {image}");
        Assert.Equal("OK", await shell.UntilAsync("docker exec own etcdctl put key value"));
        Assert.Contains("etcdutl version: 3.5", await shell.RunAsync("docker exec own etcdutl version"));
    }

    [Fact]
    public async Task The_tools_of_etcd_back_up_and_restore_a_member_with_default_settings()
    {
        await using Shell shell = await OpenAsync("milvus", DropIn);
        await shell.RunAsync($"docker run -d --tty --name old -v backups:/backups {DropIn}");
        await shell.UntilAsync("""docker logs old | grep '"status":"SERVING"'""");
        Assert.Matches(@"etcdctl version: 3\.[5-9]", await shell.RunAsync("docker exec old etcdctl version"));
        await shell.RunAsync($"""
            docker exec old etcdctl {Shell.Timeouts} put key saved
            docker exec old etcdctl {Shell.Timeouts} snapshot save /backups/a.db
            """);
        Assert.Contains(
            "\"revision\":2,", await shell.RunAsync("docker exec old etcdutl snapshot status -w json /backups/a.db"));
        await shell.RunAsync($"""
            docker run --rm -v backups:/backups -v data:/var/lib/etcd {DropIn} \
                etcdutl snapshot restore /backups/a.db --data-dir default.etcd
            docker run -d --tty --name new -v data:/var/lib/etcd {DropIn}
            """);
        Assert.Equal("saved", await shell.UntilAsync("docker exec new etcdctl get key --print-value-only"));

        // On a terminal, neither the progress of the import nor the summary adds plain text to the JSON log.
        await shell.UntilAsync("docker logs new | grep 'is ready.*web-console'");
        Assert.All((await shell.RunAsync("docker logs new")).Split('\n'), line => JsonDocument.Parse(line).Dispose());
    }

    private async Task<Shell> OpenAsync(string shape, string image)
    {
        Shell shell = await Shell.OpenAsync(engine);
        await (s_images ??= shell.RunAsync($"""
            docker build -f docker/Dockerfile -t {Default} .
            docker build -f docker/Dockerfile -t {DropIn} --target drop-in .
            docker build -f docker/Dockerfile -t {Etcd} --target etcd .
            """));
        await shell.RunAsync($"""
            ETCD_VERSION=test sh docker/certificates.sh
            mkdir {shape}
            cd {shape}
            cp '{DockerEngine.Project}/shapes/{shape}.yaml' compose.yaml
            install -D -m 600 -t pki ../docker/tls/members/*
            echo secret > password
            export IMAGE={image}
            """);
        return shell;
    }
}
