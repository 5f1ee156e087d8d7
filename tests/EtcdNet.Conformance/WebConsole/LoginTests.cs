using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace EtcdNet.Conformance.WebConsole;

/// <summary>Uses the console on a cluster with authentication.</summary>
[Collection(ConsoleFixture.Name)]
public sealed class LoginTests(ConsoleFixture console)
{
    private ConsoleScenario Cluster => console.Secured;

    [Fact]
    public Task A_session_needs_the_password_and_lasts_until_sign_out() => VisitAsync("", async page =>
    {
        await page.SignInAsync("root", "wrong");
        await page.SeeAsync("The user name or password is incorrect.");
        await page.AssertAccessibleAsync();
        await page.SignInAsync(ConsoleScenario.Markup);
        await page.SeeAsync("your roles do not allow you to read its keys");
        await page.Page.ReloadAsync();
        await page.SeeAsync(ConsoleScenario.Markup);
        await page.ClickAsync("Sign out");
        await page.SeeAsync("a copy of it stays valid until it expires");
        await page.Page.ReloadAsync();
        await page.SeeAsync("Sign in to EtcdNet");
        Assert.Empty(await page.Page.Context.CookiesAsync());
    });

    [Fact]
    public Task A_user_sees_and_changes_only_the_permitted_keys() => VisitAsync("", async page =>
    {
        await page.SignInAsync("app");
        await Expect(page.Page.GetByRole(AriaRole.Treeitem)).ToHaveTextAsync(["/", "app/", "shared/"]);
        await page.StartWatchAsync("/vault/");
        await Expect(page.Find(AriaRole.Region, "Live watch")).ToContainTextAsync("Permission denied");
        await page.GoAsync("keys?key=/vault/password");
        await Expect(page.Find(AriaRole.Region, "Selected key")).ToContainTextAsync("Permission denied");
        await page.AssertAccessibleAsync();

        await page.GoAsync("keys?key=/shared/motd");
        await page.ClickAsync("Edit");
        await KeyTests.SaveAsync(page, "changed");
        await Expect(page.Dialog).ToContainTextAsync("Permission denied");
        await page.ClickAsync("Cancel");
        await Cluster.AssertValueAsync("/shared/motd", "hello");

        await page.GoAsync("keys?key=/app/leader");
        await page.Find(AriaRole.Link, "000000000001ea5e").ClickAsync();
        await Expect(page.Rows("Leases")).ToContainTextAsync("/app/leader");
        await page.GoAsync("leases?id=404");
        await page.SeeAsync("Lease not found");
        await page.NavigateAsync("Usage");
        await Expect(page.Rows("Prefixes").GetByRole(AriaRole.Link)).ToHaveTextAsync(["/app/", "/shared/"]);
        await Expect(page.Rows("Largest keys")).ToHaveCountAsync(4);
        foreach (string view in (string[])["Overview", "Leases", "Clients", "Users and roles", "Backups"])
        {
            await page.NavigateAsync(view);
            await page.SeeAsync("This view needs the root role");
        }
    });

    [Fact]
    public async Task An_edit_survives_the_expiry_of_the_session()
    {
        await Cluster.PutAsync("/draft", "old");
        await VisitAsync("keys?key=/draft", async page =>
        {
            await page.SignInAsync("root");
            await page.ClickAsync("Edit");
            await page.Find(AriaRole.Textbox, "Value").FillAsync("unsaved");

            // The session continues with a token that is about to expire.
            string token = await Cluster.AuthenticateAsync("root", Cluster.Servers[ConsoleScenario.ShortTokenMember]);
            await page.Page.EvaluateAsync("token => sessionStorage.setItem('etcdnet.token', token)", token);
            await page.SeeAsync("Sign in again to continue.");
            await page.SeeAsync("Your edit is kept.");
            await page.AssertAccessibleAsync();
            await Expect(page.Dialog).ToHaveCountAsync(0);

            await page.SignInAsync("root");
            await Expect(page.Find(AriaRole.Textbox, "Value")).ToHaveValueAsync("unsaved");
            await page.ClickAsync("Review");

            // This time, the write itself finds that the session is over.
            await page.Find(AriaRole.Button, "Save").EvaluateAsync(
                "(save, token) => { sessionStorage.setItem('etcdnet.token', token); save.click(); }", token);
            await page.SignInAsync("root");
            await Expect(page.Dialog).ToContainTextAsync("Nothing was changed.");
            await page.ClickAsync("Save");
            await page.SeeToastAsync("The key was saved.");
            await Cluster.AssertValueAsync("/draft", "unsaved");
        });
    }

    private Task VisitAsync(string route, Func<ConsolePage, Task> test) =>
        console.VisitAsync(Cluster.Servers[0].ClientUrl, $"/console/#/{route}", test);
}
