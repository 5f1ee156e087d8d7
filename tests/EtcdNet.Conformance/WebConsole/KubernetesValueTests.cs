using EtcdNet.Conformance.Kubernetes;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Processes;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace EtcdNet.Conformance.WebConsole;

/// <summary>Shows the values that a real kube-apiserver has stored.</summary>
[Collection(ConsoleFixture.Name)]
public sealed class KubernetesValueTests(ConsoleFixture console)
{
    [Fact]
    public async Task Objects_and_their_changes_are_decoded()
    {
        using var authority = new TestCertificates();
        await using var server = await ServerProcess.StartAsync(ServerTarget.EtcdNet);
        await using ApiServer api = await ApiServer.StartAsync(
            authority, $"http://{server.Endpoint}", "--etcd-cafile=", "--etcd-certfile=", "--etcd-keyfile=");
        await api.RunAsync(null, "create", "namespace", "shop");
        await api.RunAsync(Manifests.Deployment(2), "create", "-n", "shop", "-f", "-");
        await api.RunAsync(null, "create", "-n", "shop", "configmap", "theme", "--from-literal=color=bleu-\u00e9");
        await api.RunAsync(null, "patch", "-n", "shop", "configmap", "theme", "-p", """{"data":{"color":"red"}}""");
        string uid = await api.RunAsync(null, "get", "-n", "shop", "deployment", "web", "-o=jsonpath={.metadata.uid}");

        await console.VisitAsync(server.ClientUrl, "/console/#/keys?key=/registry/deployments/shop/web", async page =>
        {
            await Expect(page.Find(AriaRole.Region, "Value")).ToContainTextAsync(
                $"apiVersion: apps/v1 kind: Deployment metadata: name: web namespace: shop uid: {uid} generation: 1");
            await page.GoAsync("keys?key=/registry/configmaps/shop/theme&tab=history");
            await Expect(page.Page.Locator("del").Last).ToHaveTextAsync("− 2: bleu-\u00e9");
            await Expect(page.Page.Locator("ins").Last).ToHaveTextAsync("+ 2: red");
        });
    }
}
