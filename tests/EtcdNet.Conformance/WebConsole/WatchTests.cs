using EtcdNet.Testing.Processes;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace EtcdNet.Conformance.WebConsole;

/// <summary>Checks that the live watch shows every change, or says that it cannot.</summary>
[Collection(ConsoleFixture.Name)]
public sealed class WatchTests(ConsoleFixture console)
{
    [Fact]
    public async Task The_tree_follows_a_watch_and_a_restore_is_reported()
    {
        using var files = new TempDirectory();
        await using var server = await ServerProcess.StartAsync(ServerTarget.EtcdNet);
        async Task RunAsync(string script)
        {
            CommandResult result = await ConsolePage.RunAsync($"export ETCDCTL_ENDPOINTS={server.Endpoint}\n{script}");
            Assert.True(result.ExitCode == 0, $"{result}");
        }
        await console.VisitAsync(server.ClientUrl, "/console/#/keys", async page =>
        {
            ILocator tree = page.Page.GetByRole(AriaRole.Treeitem), events = EventKeys(page);
            await page.SeeAsync("The store is empty");
            await page.ClickAsync("Start watch");
            await page.SeeAsync("Watching");
            await RunAsync($"etcdnet put a 1; etcdnet snapshot save {files.At("old.db")}");
            await Expect(tree).ToHaveTextAsync(["a"]);
            await RunAsync("etcdnet put b 1");
            await Expect(tree).ToHaveTextAsync(["a", "b"]);

            // While the watch is paused, the restored store reaches its revision again.
            await page.NavigateAsync("Backups");
            await server.KillAsync();
            Directory.Delete(server.DataDirectory, recursive: true);
            await RunAsync($"etcdnet snapshot restore {files.At("old.db")} --bump-revision 0 --name {server.Name} "
                + $"--data-dir {server.DataDirectory} --initial-cluster {server.Name}={server.PeerUrl} "
                + $"--initial-advertise-peer-urls {server.PeerUrl}");
            await server.StartAsync();
            await RunAsync("etcdnet put c 1");
            await page.NavigateAsync("Keys");
            await page.SeeAsync("The store was restored or replaced");
            await RunAsync("etcdnet put d 1");
            await Expect(events).ToHaveTextAsync(["d", "b", "a"]);
            await Expect(tree).ToHaveTextAsync(["a", "c", "d"]);
        });
    }

    [Fact]
    public Task A_watch_covers_the_readable_keys_and_lasts_until_the_user_changes() =>
        console.VisitAsync(console.Secured.Servers[0].ClientUrl, "/console/#/keys", async page =>
        {
            // Other tests count the keys of this user, so these are written again.
            Task PutAppAsync() => console.Secured.PutAsync("/app/leader", "worker-1", ConsoleScenario.LeaseId);
            Task PutSharedAsync() => console.Secured.PutAsync("/shared/motd", "hello");
            await page.SignInAsync("app");
            await page.ClickAsync("Start watch");
            await page.SeeAsync("Watching");
            await page.SeeAsync("only the keys that you may read");
            await console.Secured.PutAsync("/vault/password", "hunter2");
            await PutAppAsync();
            await Expect(EventKeys(page)).ToHaveTextAsync(["/app/leader"]);

            await page.NavigateAsync("Usage");
            await PutSharedAsync();
            await page.NavigateAsync("Keys");
            await Expect(EventKeys(page)).ToHaveTextAsync(["/shared/motd", "/app/leader"]);

            await page.ExpireSessionAsync();
            await page.SeeAsync("Session expired.");
            await PutAppAsync();
            await page.SignInAsync("app");
            await Expect(EventKeys(page)).ToHaveTextAsync(["/app/leader", "/shared/motd", "/app/leader"]);

            await page.ExpireSessionAsync();
            await page.SignInAsync(ConsoleScenario.Markup);
            await page.SeeAsync("Start a watch to see");
        });

    private static ILocator EventKeys(ConsolePage page) => page.Rows("Events").GetByRole(AriaRole.Link);
}
