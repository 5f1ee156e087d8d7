using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace EtcdNet.Conformance.WebConsole;

/// <summary>Finds, reads and restores keys as a user who may write /app/ and read /shared/.</summary>
[Collection(ConsoleFixture.Name)]
public sealed class SearchAndRestoreTests(ConsoleFixture console) : IAsyncLifetime
{
    private ConsoleScenario Cluster => console.Secured;

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    // Other tests count the keys of this user.
    public async ValueTask DisposeAsync() =>
        await Task.WhenAll(Cluster.DeleteAsync("/app/gone"), Cluster.DeleteAsync("/app/object"));

    [Fact]
    public Task A_search_finds_only_readable_keys() => VisitAsync("keys", async page =>
    {
        await SearchAsync(page, "O");
        await Expect(Matches(page)).ToHaveTextAsync([$"/app/{ConsoleScenario.Markup}", "/app/config", "/shared/motd"]);
        await Matches(page).Last.ClickAsync();
        await Expect(page.Find(AriaRole.Region, "Value")).ToHaveTextAsync("hello");
        await page.SeeAsync("3 keys");
        await page.AssertAccessibleAsync();
        await page.Find(AriaRole.Textbox, "Go to prefix").FillAsync("/shared/");
        await page.ClickAsync("Go");
        await Expect(Matches(page)).ToHaveTextAsync(["/shared/motd"]);
        await page.GoAsync("keys?search=password");
        await page.SeeAsync("No matches");
        await SearchAsync(page, new string('x', 257));
        await page.SeeAsync("longer than 256 bytes");
        await Expect(page.Page.GetByText("Retrying")).ToHaveCountAsync(0);
        await page.Find(AriaRole.Searchbox, "Search names").ClearAsync();
        await page.Find(AriaRole.Treeitem, "app/").WaitForAsync();
    });

    [Fact]
    public Task A_deleted_key_is_listed_and_restored_if_permitted() => VisitAsync("keys?search=gone", async page =>
    {
        foreach (string key in (string[])["/app/gone", "/shared/gone", "/vault/gone"])
        {
            await Cluster.PutAsync(key, "\0\u00ff", ConsoleScenario.LeaseId);
            await Cluster.DeleteAsync(key);
        }
        await page.ClickAsync("Deleted");
        await Expect(Matches(page).Locator(".key")).ToHaveTextAsync(["/shared/gone", "/app/gone"]);
        await Matches(page).First.ClickAsync();
        await page.ClickAsync("Restore the deleted value");
        await page.ClickAsync("Restore");
        await Expect(page.Dialog).ToContainTextAsync("Permission denied");
        await page.ClickAsync("Cancel");
        await Cluster.AssertValueAsync("/shared/gone", null);
        await Expect(page.Page.Locator(".refreshing")).ToHaveCountAsync(0);
        await page.AssertAccessibleAsync();

        await Matches(page).Last.ClickAsync();
        await page.Find(AriaRole.Heading, "/app/gone").WaitForAsync();
        await page.ClickAsync("Restore the deleted value");
        await page.SeeAsync("The key will have no lease");
        await page.ClickAsync("Restore");
        await Expect(Matches(page)).ToHaveCountAsync(1);
        await Cluster.AssertValueAsync("/app/gone", "\0\u00ff");
    });

    [Fact]
    public async Task A_kubernetes_value_is_readable_and_a_restore_does_not_overwrite_a_concurrent_change()
    {
        long first = await Cluster.PutAsync("/app/object", ConfigMap("blue"));
        await Cluster.PutAsync("/app/object", ConfigMap(ConsoleScenario.Markup));
        await VisitAsync("keys?key=/app/object", async page =>
        {
            await Expect(page.Find(AriaRole.Region, "Value")).ToHaveTextAsync(
                $"apiVersion: v1 kind: ConfigMap metadata: name: web 2: 1: color 2: {ConsoleScenario.Markup}");
            await page.Find(AriaRole.Link, "History").ClickAsync();
            await Expect(page.Page.Locator("del, ins"))
                .ToHaveTextAsync(["− 2: blue", $"+ 2: {ConsoleScenario.Markup}"]);
            await OpenRestoreAsync(page);
            long latest = await Cluster.PutAsync("/app/object", "k8s:enc:aescbc:v1:key1:\0\u00ff");
            await page.ClickAsync("Restore");
            await Expect(page.Dialog).ToContainTextAsync("Conflict.");
            await page.AssertAccessibleAsync();
            await page.ClickAsync("Cancel");

            await page.SeeAsync("Encrypted by Kubernetes");
            Assert.Equal(latest, (await Cluster.GetAsync("/app/object"))!.ModRevision);
            await OpenRestoreAsync(page);
            await page.ClickAsync("Restore");
            await page.SeeToastAsync("The version was restored.");
            await Cluster.AssertValueAsync("/app/object", ConfigMap("blue"));
        });

        async Task OpenRestoreAsync(ConsolePage page)
        {
            await page.Page.GetByText($"Revision {first}", new() { Exact = true }).ClickAsync();
            await page.ClickAsync("Restore this version");
        }
    }

    private static string ConfigMap(string color) => "k8s\0" + Field(1, Field(1, "v1") + Field(2, "ConfigMap"))
        + Field(2, Field(1, Field(1, "web")) + Field(2, Field(1, "color") + Field(2, color)));

    private static string Field(int number, string bytes) => $"{(char)((number << 3) | 2)}{(char)bytes.Length}{bytes}";

    private static ILocator Matches(ConsolePage page) => page.Find(AriaRole.List, "Matches").GetByRole(AriaRole.Link);

    private static async Task SearchAsync(ConsolePage page, string text)
    {
        await page.Find(AriaRole.Searchbox, "Search names").FillAsync(text);
        await page.Page.Keyboard.PressAsync("Enter");
    }

    private Task VisitAsync(string route, Func<ConsolePage, Task> test) =>
        console.VisitAsync(Cluster.Servers[0].ClientUrl, $"/console/#/{route}", async page =>
        {
            await page.SignInAsync("app");
            await test(page);
        });
}
