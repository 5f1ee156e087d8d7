using EtcdNet.Conformance.Packages;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Documentation;

/// <summary>
/// Runs the commands of the manual in order. A command that cannot run as written needs a <see cref="Mark"/>.
/// </summary>
public sealed class PageTests
{
    private const string Ready = "ready to serve client requests";

    /// <summary>Starts a member like the one of the operations guide, with another number.</summary>
    private const string Member = """
        member() {
          sed "/^initial-cluster:/! s/127.0.0.1/127.0.0.$1/; s/^name: .*/name: etcd$1/; s|^data-dir: .*|data-dir: /srv/etcd$1|" /tmp/page.yml > /tmp/etcd$1.yml
          if [ $1 = 4 ]; then sed -i 's|^initial-cluster: .*|&,etcd4=http://127.0.0.4:2380\ninitial-cluster-state: existing|' /tmp/etcd4.yml; fi
          etcdnet --config-file /tmp/etcd$1.yml > /tmp/etcd$1.log 2>&1 &
        }

        """;

    [Fact]
    public Task The_readme_gets_a_new_user_running() => FollowAsync(
        ["README.md", "docs/getting-started.md", "docs/install.md#Packages"],
        PackageScript.Repository,
        ["deb", "binary", "tool"],
        new Mark("dotnet run") { Instead = "dotnet run --no-build", Until = Ready },
        new Mark("etcdnet watch") { Until = "PUT" },
        new Mark("src/packaging/package") { NotHere = "the tests of the packages have made them" },
        new Mark("docker") { NotHere = "there is no container engine; the image is started by its own test" },
        new Mark("dotnet test") { NotHere = "tests/run has already run it" },
        new Mark("etcdnet local-cluster") { Until = "Ctrl+C" });

    [Fact]
    public Task The_operations_guide_leads_to_a_cluster() => FollowAsync(
        [
            "docs/install.md except #Packages",
            "docs/operations/secure-cluster.md#Static bootstrap",
            "docs/operations/membership.md",
            "docs/operations/upgrading.md",
            "docs/operations/security.md#Create users and roles",
        ],
        Path.Combine(PackageScript.Repository, "artifacts", "packages"),
        ["deb", "binary"],
        new Mark("etcdnet config check") { Instead = "check" },
        new Mark("check --config-file") { Before = "cp /tmp/page.yml /etc/etcdnet/etcdnet.yml" },
        new Mark("sudo systemctl start") { Before = Member + "member 2; member 3" },
        new Mark("etcdnet --endpoints") { NotYet = "the other members may take longer to start" },
        new Mark("etcdnet member add") { NotYet = "the members have just met" },
        new Mark("etcdnet member promote ID")
        {
            Before = Member + "member 4",
            Instead = "etcdnet member promote $(etcdnet member list | sed -n 's/, .*, etcd4, .*//p')",
            NotYet = "it has to catch up",
        },
        // Keep the modified configuration file.
        new Mark("sudo apt install ./") { Instead = "sudo apt install -o Dpkg::Options::=--force-confold ./" });

    [Fact]
    public Task The_security_page_leads_to_certificates() => FollowAsync(
        ["docs/operations/security.md except #Create users and roles"],
        "/srv",
        [],
        new Mark("etcdnet --name")
        {
            Before = "etcdnet init node1=127.0.0.1; cp cluster/node1/* cluster/clients/root/client.* .",
            Until = Ready,
        },
        new Mark("etcdnet --auth-token") { Until = Ready },
        new Mark("--cert-file")
        {
            Before = """
                mkdir -p /etc/kubernetes/pki/etcd
                cp server.* peer.* ca.crt /etc/kubernetes/pki/etcd
                """,
            Instead = "etcdnet --cert-file",
            Until = Ready,
        },
        new Mark("--etcd-servers") { NotHere = "kube-apiserver has tests of its own" },
        new Mark("etcdnet user add kube")
        {
            Before = """
                export ETCDCTL_ENDPOINTS=https://127.0.0.1:2379
                export ETCDCTL_CACERT=ca.crt ETCDCTL_CERT=client.crt ETCDCTL_KEY=client.key
                """,
        });

    [Theory]
    [InlineData("    true\n    ls /nowhere", "page:1 exited with 2: ls: cannot access '/nowhere'")]
    [InlineData("text\n\n```sh\nls /nowhere | cat\n```", "page:4 exited with 2: ls: cannot access '/nowhere'")]
    [InlineData("    tail -f /dev/null\n    true", "nobody gets to what follows")]
    [InlineData("```yaml\nname: a\nlisten-client-urls: nowhere\n```", "URL scheme must be")]
    [InlineData("    true", "tail -f")]
    public async Task What_does_not_work_as_written_is_found(string text, string said)
    {
        ServerTarget.RequireNative();
        await using ThrowawayRoot root = await CreateAsync();
        Exception found = await Assert.ThrowsAnyAsync<Xunit.Sdk.XunitException>(() => new Reader(root, "/srv", new Mark("tail -f") { Until = "never" }).FollowAsync("page", text));
        Assert.Contains(said, found.Message, StringComparison.Ordinal);
    }

    /// <summary>Runs the commands of a sequence of pages.</summary>
    /// <param name="pages">The pages in reading order, relative to the repository root.</param>
    /// <param name="folder">The initial working directory.</param>
    /// <param name="packages">The packages that the pages assume are available.</param>
    /// <param name="marks">The commands that need special handling.</param>
    private static async Task FollowAsync(string[] pages, string folder, string[] packages, params Mark[] marks)
    {
        ServerTarget.RequireNative();
        ThrowawayRoot.RequireSupport();
        foreach (string package in packages)
            await PackageScript.MakeAsync(package);
        await using ThrowawayRoot root = packages.Length == 0 ? await CreateAsync() : await ThrowawayRoot.CreateAsync();
        await new Reader(root, folder, marks).FollowAsync(pages);
    }

    /// <summary>Creates a disposable system with etcdnet installed.</summary>
    private static async Task<ThrowawayRoot> CreateAsync()
    {
        ThrowawayRoot root = await ThrowawayRoot.CreateAsync();
        await root.SucceedAsync("ln", "-s", ServerTarget.EtcdNet.Binary, "/usr/local/bin/etcdnet");
        return root;
    }
}
