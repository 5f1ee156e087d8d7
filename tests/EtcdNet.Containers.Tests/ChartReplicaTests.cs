using YamlDotNet.RepresentationModel;

namespace EtcdNet.Containers.Tests;

/// <summary>Checks what <c>docker/chart</c> renders for read replicas.</summary>
public sealed class ChartReplicaTests
{
    private const string Voters = "StatefulSet/store", Replicas = "StatefulSet/store-replica";
    private const string Off = "readReplicas.enabled=false";

    [Fact]
    public async Task Without_replicas_their_values_have_no_effect()
    {
        string plain = await Helm.RenderAsync();
        Assert.DoesNotContain("-replica\"", plain);
        Assert.DoesNotContain("max-learners", plain);
        Assert.Equal(plain, await Helm.RenderAsync("--set=readReplicas.count=5"));
        // This is what --reuse-values gives a release of an older chart.
        Assert.Equal(plain, await Helm.RenderAsync("--set=readReplicas=null"));
    }

    [Fact]
    public async Task Replicas_can_be_enabled_without_their_default_values()
    {
        const string On = "--set=readReplicas.enabled=true";
        string[] keys = ["count", "persistence", "resources", "antiAffinity", "nodeSelector", "tolerations"];
        Assert.Equal(
            await Helm.RenderAsync(On),
            await Helm.RenderAsync([On, .. keys.Select(static key => $"--set=readReplicas.{key}=null")]));
    }

    [Fact]
    public async Task Enabling_changes_only_the_learner_limit_of_the_voters_and_no_selector()
    {
        Dictionary<string, YamlNode> before = await RenderAsync(Off), after = await RenderAsync();
        var command = (YamlSequenceNode)Container(after[Voters])["command"];
        Assert.True(command.Children.Remove("--max-learners=10"));
        Assert.Equal(
            ["Certificate/store", "NetworkPolicy/store", "PodMonitor/store"],
            before.Keys.Where(key => $"{before[key]}" != $"{after[key]}").Order());
    }

    [Fact]
    public async Task The_count_changes_only_the_size_of_the_replica_set()
    {
        Dictionary<string, YamlNode> before = await RenderAsync(), after = await RenderAsync("readReplicas.count=9");
        Assert.Equal([Replicas], before.Keys.Where(key => $"{before[key]}" != $"{after[key]}"));
        Assert.Equal($"{before[Replicas]["spec"]["template"]}", $"{after[Replicas]["spec"]["template"]}");
        Assert.Equal("9", $"{after[Replicas]["spec"]["replicas"]}");
    }

    [Theory]
    [InlineData("readReplicas.count=0")]
    [InlineData("replicas=0")]
    public async Task No_replica_runs_with(string values) =>
        Assert.Equal("0", $"{(await RenderAsync(values))[Replicas]["spec"]["replicas"]}");

    [Theory]
    [InlineData("store")]
    [InlineData("store-replica")]
    public async Task The_objects_of_a_set_select_only_its_pods(string set)
    {
        Dictionary<string, YamlNode> objects = await RenderAsync("podLabels.app\\.kubernetes\\.io/name=etcdnet");
        YamlNode spec = objects[$"StatefulSet/{set}"]["spec"], pod = spec["template"]["spec"];
        YamlNode antiAffinity = pod["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
        YamlNode[] selectors =
        [
            spec["selector"]["matchLabels"],
            antiAffinity[0]["labelSelector"]["matchLabels"],
            pod["topologySpreadConstraints"][0]["labelSelector"]["matchLabels"],
            objects[$"Service/{set}"]["spec"]["selector"],
            objects[$"Service/{spec["serviceName"]}"]["spec"]["selector"],
            objects[$"PodDisruptionBudget/{set}"]["spec"]["selector"]["matchLabels"],
            objects[$"NetworkPolicy/{set}"]["spec"]["podSelector"]["matchLabels"],
        ];
        Assert.All(selectors, selector => Assert.Equal([$"StatefulSet/{set}"], Selected(objects, selector)));
        YamlNode peers = objects[$"NetworkPolicy/{set}"]["spec"]["ingress"][0]["from"];
        Assert.Equal(
            [Voters, Replicas],
            Items(peers).SelectMany(peer => Selected(objects, peer["podSelector"]["matchLabels"])).Order());
    }

    [Fact]
    public async Task One_job_scrapes_both_sets()
    {
        Dictionary<string, YamlNode> objects = await RenderAsync();
        YamlNode selector = objects["PodMonitor/store"]["spec"]["selector"];
        Assert.Equal([Voters, Replicas], Selected(objects, selector["matchLabels"]));
        YamlNode names = Assert.Single(Items(selector["matchExpressions"]));
        Assert.Equal(
            [Labels(objects[Voters])[names["key"]], Labels(objects[Replicas])[names["key"]]], Items(names["values"]));
    }

    [Fact]
    public async Task Replicas_join_the_voters_under_names_that_the_certificate_has()
    {
        const string Domain = "store-replica-members.test.svc.cluster.test";
        Dictionary<string, YamlNode> objects = await RenderAsync();
        YamlNode replica = Container(objects[Replicas]), voter = Container(objects[Voters]);
        Assert.Equal([.. Items(voter["command"]), "--etcdnet-role=replica"], Items(replica["command"]));
        Assert.Equal($"{voter["envFrom"][0]}", $"{replica["envFrom"][0]}");
        Assert.Equal($"https://$(ETCD_NAME).{Domain}:2380", Variable(replica, "ETCD_INITIAL_ADVERTISE_PEER_URLS"));
        Assert.Equal(
            Variable(voter, "ETCD_PEER_CERT_ALLOWED_HOSTNAME"), Variable(replica, "ETCD_PEER_CERT_ALLOWED_HOSTNAME"));
        IList<YamlNode> names = Items(objects["Certificate/store"]["spec"]["dnsNames"]);
        Assert.Contains($"*.{Domain}", names);
        Assert.Contains("store-replica.test.svc.cluster.test", names);
    }

    [Fact]
    public async Task A_learner_limit_in_the_flags_applies_to_both_sets()
    {
        Dictionary<string, YamlNode> objects = await RenderAsync("flags.max-learners=3");
        Assert.All([Voters, Replicas], set => Assert.Equal(
            ["--max-learners=3"],
            Items(Container(objects[set])["command"]).Where(static word => $"{word}".Contains("max-learners"))));
    }

    [Fact]
    public async Task Only_the_voters_save_backups()
    {
        Dictionary<string, YamlNode> objects = await RenderAsync(
            "flags.backup-compression=gzip,extraEnv[0].name=ETCD_BACKUP_S3_SSE,extraEnv[1].name=KEPT");
        string voters = $"{objects[Voters]}", replicas = $"{objects[Replicas]}";
        Assert.All(["--backup-compression", "ETCD_BACKUP_S3_SSE", "/backups"], text => Assert.Contains(text, voters));
        Assert.DoesNotContain("backup", replicas, StringComparison.OrdinalIgnoreCase);
        Assert.Single(Items(Container(objects[Replicas])["envFrom"]));
        Assert.Contains("KEPT", replicas);
    }

    [Fact]
    public async Task Replicas_inherit_the_size_of_the_voters_but_not_their_placement()
    {
        YamlNode set = (await RenderAsync("readReplicas.priorityClassName="))[Replicas];
        YamlNode resources = Container(set)["resources"], pod = set["spec"]["template"]["spec"];
        Assert.Equal("500m 2Gi", $"{resources["requests"]["cpu"]} {resources["limits"]["memory"]}");
        Assert.Equal("30Gi", $"{set["spec"]["volumeClaimTemplates"][0]["spec"]["resources"]["requests"]["storage"]}");
        Assert.Equal("pool", $"{Assert.Single((YamlMappingNode)pod["nodeSelector"]).Key}");
        Assert.Equal("readers", $"{Assert.Single(Items(pod["tolerations"]))["key"]}");
        Assert.DoesNotContain("priorityClassName", $"{pod}");
    }

    /// <summary>Renders the chart with all of its options, and returns the objects by KIND/NAME.</summary>
    private static async Task<Dictionary<string, YamlNode>> RenderAsync(string values = "readReplicas.enabled=true")
    {
        var stream = new YamlStream();
        stream.Load(new StringReader(
            await Helm.RenderAsync($"--values={DockerEngine.Project}/kubernetes/options.yaml", $"--set={values}")));
        return stream.Select(static document => document.RootNode)
            .ToDictionary(static node => $"{node["kind"]}/{node["metadata"]["name"]}");
    }

    private static IEnumerable<string> Selected(Dictionary<string, YamlNode> objects, YamlNode selector) =>
        ((string[])[Voters, Replicas]).Where(set => ((YamlMappingNode)selector)
            .All(label => label.Value.Equals(Labels(objects[set])[label.Key])));

    private static YamlNode Labels(YamlNode set) => set["spec"]["template"]["metadata"]["labels"];

    private static YamlNode Container(YamlNode set) => set["spec"]["template"]["spec"]["containers"][0];

    private static IList<YamlNode> Items(YamlNode sequence) => ((YamlSequenceNode)sequence).Children;

    private static string Variable(YamlNode container, string name) =>
        $"{Items(container["env"]).Single(variable => $"{variable["name"]}" == name)["value"]}";
}
