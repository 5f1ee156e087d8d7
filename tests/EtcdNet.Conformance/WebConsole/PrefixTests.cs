using System.Text;
using System.Text.Json.Nodes;
using EtcdNet.Protocol.Mvccpb;
using EtcdNet.Testing.Processes;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace EtcdNet.Conformance.WebConsole;

/// <summary>Exports and deletes the keys with a prefix.</summary>
[Collection(ConsoleFixture.Name)]
public sealed class PrefixTests(ConsoleFixture console)
{
    private ConsoleScenario Cluster => console.Open;

    [Fact]
    public async Task An_export_equals_a_dump_and_load_brings_the_deleted_keys_back()
    {
        await Cluster.PutAllAsync(Enumerable.Range(0, 100).Select(static n => $"/export/many/{n}"));
        await Cluster.PutAsync("/export/\u00ff\0", "\0\u00ff");
        await Cluster.PutAsync("/export/leased", "\u007f\u001b", ConsoleScenario.LeaseId);
        await Cluster.PutAsync("/export/text", Encoding.Latin1.GetString("\ufeff\"\\\r\n\u00e9\U0001f600"u8));
        await Cluster.PutAsync("/export0", "outside");
        KeyValue[] before = await Cluster.ListAsync("/export");
        await console.VisitAsync("keys?prefix=/export/", async page =>
        {
            await page.ClickAsync("Export");
            await page.SeeAsync("103 keys at revision");
            JsonNode dump = JsonNode.Parse(await EtcdnetAsync("dump /export/"))!;
            await Cluster.PutAsync("/export/later", "");
            IDownload download = await page.Page.RunAndWaitForDownloadAsync(() => page.ClickAsync("Export"));
            string file = await download.PathAsync(), text = await File.ReadAllTextAsync(file);
            Assert.True(Ascii.IsValid(text));
            JsonNode export = JsonNode.Parse(text)!;
            foreach (string field in (string[])["format", "revision", "keys", "header"])
                Assert.Equal(dump[field]!.ToJsonString(), export[field]!.ToJsonString());
            await page.ClickAsync("Close");

            await page.ClickAsync("Delete prefix");
            await page.ClickAsync("Delete 104 keys");
            await page.SeeAsync("No key that you may read starts with this prefix.");
            await Cluster.AssertValueAsync("/export0", "outside");
            await EtcdnetAsync($"load {file} --yes --leases keep");
            KeyValue[] after = await Cluster.ListAsync("/export");
            Assert.Equal(before.Select(static kv => (kv.Key, kv.Value)), after.Select(static kv => (kv.Key, kv.Value)));
        });
    }

    [Fact]
    public Task A_deletion_removes_only_what_its_preview_counted() => console.VisitAsync("keys", async page =>
    {
        await Cluster.PutAllAsync(["/doomed/a", "/doomed/b"]);
        await page.ClickAsync("Delete prefix");
        ILocator prefix = page.Find(AriaRole.Textbox, "Prefix");
        await prefix.FillAsync("/doomed/a");
        await page.ClickAsync("Preview");
        await page.Find(AriaRole.Button, "Delete 1 key").WaitForAsync();
        await prefix.FillAsync("/doomed/");
        await Expect(page.Dialog.GetByRole(AriaRole.Button)).ToHaveTextAsync(["Preview", "Close"]);
        await page.ClickAsync("Preview");
        await Expect(page.Find(AriaRole.List, "Preview").Locator("li")).ToHaveTextAsync(["/doomed/a", "/doomed/b"]);
        await page.AssertAccessibleAsync();

        // The number of keys stays the same.
        await Cluster.DeleteAsync("/doomed/a");
        await Cluster.PutAsync("/doomed/new", "");
        await page.ClickAsync("Delete 2 keys");
        await page.SeeAsync("Nothing was deleted.");
        Assert.Equal(2, (await Cluster.ListAsync("/doomed")).Length);
        await page.ClickAsync("Preview");
        await page.ClickAsync("Delete 2 keys");
        await Expect(page.Dialog).ToHaveCountAsync(0);
        Assert.Empty(await Cluster.ListAsync("/doomed"));
    });

    [Fact]
    public Task A_deletion_waits_for_a_running_export() => console.VisitAsync("keys?prefix=/saved/", async page =>
    {
        await Cluster.PutAsync("/saved/a", "1");
        await page.ClickAsync("Delete prefix");
        ILocator deletion = page.Find(AriaRole.Button, "Delete 1 key");
        await Expect(deletion).ToBeEnabledAsync();
        var held = new TaskCompletionSource<IRoute>(TaskCreationOptions.RunContinuationsAsynchronously);
        await page.Page.RouteAsync("**/api/kv/range", route => { held.TrySetResult(route); }, new() { Times = 1 });
        await page.ClickAsync("Export");
        await Expect(deletion).ToBeDisabledAsync();
        await page.Page.RunAndWaitForDownloadAsync(async () => await (await held.Task).ContinueAsync());
        await deletion.ClickAsync();
        await Expect(page.Dialog).ToHaveCountAsync(0);
        Assert.Empty(await Cluster.ListAsync("/saved"));
    });

    [Fact]
    public Task Both_need_the_permission_for_the_whole_prefix() =>
        console.VisitAsync(console.Secured.Servers[0].ClientUrl, "/console/#/keys", async page =>
        {
            await page.SignInAsync("app");
            await page.ClickAsync("Export");
            await Expect(page.Dialog).ToContainTextAsync("Permission denied");
            await page.ClickAsync("Close");
            await page.ClickAsync("Delete prefix");
            await page.Find(AriaRole.Textbox, "Prefix").FillAsync("/shared/");
            await page.ClickAsync("Preview");
            await page.ClickAsync("Delete 1 key");
            await Expect(page.Dialog).ToContainTextAsync("Permission denied");
            await console.Secured.AssertValueAsync("/shared/motd", "hello");
        });

    private async Task<string> EtcdnetAsync(string words)
    {
        CommandResult result = await ConsolePage.RunAsync(
            $"etcdnet {words} --command-timeout 1m --endpoints {Cluster.Servers[0].Endpoint}");
        Assert.True(result.ExitCode == 0, $"{result}");
        return result.Output;
    }
}
