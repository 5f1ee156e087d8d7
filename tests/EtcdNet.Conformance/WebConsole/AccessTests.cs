using EtcdNet.Conformance.Authentication;
using EtcdNet.Testing.Processes;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace EtcdNet.Conformance.WebConsole;

/// <summary>Changes users and roles. That would invalidate the shared tokens, so each test has a member.</summary>
[Collection(ConsoleFixture.Name)]
public sealed class AccessTests(ConsoleFixture console)
{
    private const string Role = ConsoleScenario.Markup;

    [Fact]
    public Task Root_gives_a_user_access_and_takes_it_away() => VisitAsync("access", async (page, http) =>
    {
        await HttpUsers.EnableAsync(http);
        await page.SignInAsync("root", "root");
        await AddRoleAsync(page);
        await AddUsersAsync(page);
        await console.VisitAsync(http.BaseAddress!, "/console/#/keys?key=/team/a", async ann =>
        {
            await ann.SignInAsync("ann", "second");
            await ann.SeeAsync("This key does not exist");
            await OpenAsync(page.Rows("Roles", Role), "Revoke Prefix /team/");
            await SubmitAsync(page, "Revoke");
            await ann.SeeAsync("Permission denied");
        });
        await Expect(page.Rows("Roles", Role).GetByRole(AriaRole.Listitem)).ToHaveCountAsync(2);
        await OpenAsync(page.Rows("Users", "ann"), $"Revoke {Role}");
        await SubmitAsync(page, "Revoke");
        await Expect(page.Rows("Users", "ann")).ToContainTextAsync("No roles");
        foreach (ILocator row in (ILocator[])[page.Rows("Users", "ann"), page.Rows("Roles", Role)])
        {
            await OpenAsync(row, "Delete");
            await SubmitAsync(page, "Delete");
            await Expect(row).ToHaveCountAsync(0);
        }
        await OpenAsync(page.Rows("Users", "root"), "Delete");
        await page.ClickAsync("Delete");
        await Expect(page.Dialog).ToContainTextAsync("The root user cannot be deleted while authentication is enabled");
    });

    [Fact]
    public Task An_edit_survives_enabling_auth_but_not_another_user() => VisitAsync("keys", async (page, http) =>
    {
        await page.ClickAsync("New key");
        await page.Find(AriaRole.Textbox, "Value").FillAsync("unsaved");
        await HttpUsers.EnableAsync(http, "ann");
        await page.SignInAsync("root", "root");
        await Expect(page.Find(AriaRole.Textbox, "Value")).ToHaveValueAsync("unsaved");

        await page.Page.EvaluateAsync("history.replaceState(null, '', '#/keys?key=secret'); sessionStorage.clear()");
        await page.SignInAsync("ann", "ann");
        await Expect(page.Find(AriaRole.Button, "Sign out")).ToBeVisibleAsync();
        Assert.False(await page.Page.EvaluateAsync<bool>("location.hash.includes('secret')"));
        await Expect(page.Dialog).ToHaveCountAsync(0);
    });

    [Fact]
    public Task A_grant_that_would_leave_the_old_access_is_rejected() => VisitAsync("access", async (page, http) =>
    {
        await page.AssertAccessibleAsync();
        CommandResult setup = await ConsolePage.RunAsync($"""
            for step in 'user add root:root' 'role add app' 'role grant-permission app read /app/' \
                'role grant-permission app readwrite /app/ --prefix'; do
              etcdnet $step --endpoints {http.BaseAddress!.Authority}
            done
            {await page.Page.GetByText("etcdnet auth enable").InnerTextAsync()}
            """);
        Assert.True(setup.ExitCode == 0, $"{setup}");
        await page.SignInAsync("root", "root");
        await OpenAsync(page.Rows("Roles", "app"), "Grant permission");
        await page.Dialog.GetByRole(AriaRole.Textbox).FillAsync("/app/");
        await page.ClickAsync("Grant");
        await page.SeeAsync("revoke it, then grant the new one");
    });

    [Fact]
    public Task Similar_names_differ_and_a_phone_shows_the_actions() => VisitAsync("access", async (page, http) =>
    {
        await HttpUsers.EnableAsync(http, "alice", "alice ");
        await page.Page.SetViewportSizeAsync(375, 700);
        await page.SignInAsync("root", "root");
        await Expect(page.Rows("Users").Locator("strong")).ToHaveTextAsync(["alice", @"alice\x20", "root"]);
        Assert.Empty(await page.Page.EvaluateAsync<string[]>("""
            [...document.querySelectorAll('main button')]
              .filter(button => button.getBoundingClientRect().right > innerWidth).map(button => button.outerHTML)
            """));
        await page.AssertAccessibleAsync();

        // This member has no backups, so the overview suggests a snapshot.
        await page.NavigateAsync("Overview");
        await Expect(page.Page.GetByText("etcdnet snapshot save")).ToContainTextAsync("--user root");
    });

    private static async Task AddRoleAsync(ConsolePage page)
    {
        await page.ClickAsync("New role");
        await page.Find(AriaRole.Textbox, "Name").FillAsync(Role);
        await SubmitAsync(page, "Add");
        await GrantAsync("Read and write", "Prefix", "/team/");
        await GrantAsync("Read", "Range", "a", @"b\xff");
        await GrantAsync("Write", "All keys");
        await EnterAsync("Read", "Range", "/z", "/a");
        await page.ClickAsync("Grant");
        await page.SeeAsync("its end does not come after its first key");
        await page.ClickAsync("Cancel");
        await Expect(page.Page.Locator("dialog, .refreshing")).ToHaveCountAsync(0);

        async Task EnterAsync(string access, string scope, params string[] keys)
        {
            await OpenAsync(page.Rows("Roles", Role), "Grant permission");
            await page.Find(AriaRole.Combobox, "Access").SelectOptionAsync(access);
            await page.Find(AriaRole.Combobox, "Applies to").SelectOptionAsync(scope);
            for (int i = 0; i < keys.Length; i++)
                await page.Dialog.GetByRole(AriaRole.Textbox).Nth(i).FillAsync(keys[i]);
        }

        async Task GrantAsync(string access, string scope, params string[] keys)
        {
            await EnterAsync(access, scope, keys);
            if (scope == "Range")
                await page.AssertAccessibleAsync();
            await SubmitAsync(page, "Grant");
            await page.SeeAsync($"{access} {scope} {string.Join(" up to, not including ", keys)}");
        }
    }

    private static async Task AddUsersAsync(ConsolePage page)
    {
        await page.ClickAsync("New user");
        await page.Find(AriaRole.Textbox, "Name").FillAsync("service");
        await page.Find(AriaRole.Combobox, "Authentication").SelectOptionAsync("Client certificate only");
        await SubmitAsync(page, "Add");
        await page.ClickAsync("New user");
        await page.Find(AriaRole.Textbox, "Name").FillAsync("ann");
        await EnterPasswordsAsync("first", "other");
        await page.ClickAsync("Add");
        await page.SeeAsync("The passwords differ.");
        await page.AssertAccessibleAsync();
        await EnterPasswordsAsync("first", "first");
        await SubmitAsync(page, "Add");
        await OpenAsync(page.Rows("Users", "ann"), "Change password");
        await EnterPasswordsAsync("second", "second");
        await SubmitAsync(page, "Change");
        await OpenAsync(page.Rows("Users", "ann"), "Grant role");
        await page.Find(AriaRole.Combobox, "Role").SelectOptionAsync(Role);
        await SubmitAsync(page, "Grant");
        await Expect(page.Rows("Users")).ToContainTextAsync([Role, "root", "service"]);
        await page.AssertAccessibleAsync();

        async Task EnterPasswordsAsync(string first, string second)
        {
            await page.Find(AriaRole.Textbox, "Password").FillAsync(first);
            await page.Find(AriaRole.Textbox, "Repeat the password").FillAsync(second);
        }
    }

    private static Task OpenAsync(ILocator row, string button) =>
        row.GetByRole(AriaRole.Button, new() { Name = button, Exact = true }).ClickAsync();

    // Also waits for the tables, which move and are dimmed while they reload.
    private static async Task SubmitAsync(ConsolePage page, string button)
    {
        await page.ClickAsync(button);
        await Expect(page.Page.Locator("dialog, .refreshing")).ToHaveCountAsync(0);
    }

    private async Task VisitAsync(string route, Func<ConsolePage, HttpClient, Task> test)
    {
        await using var server = await ServerProcess.StartAsync(ServerTarget.EtcdNet, null, "--bcrypt-cost=4");
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { BaseAddress = server.ClientUrl };
        await console.VisitAsync(server.ClientUrl, $"/console/#/{route}", page => test(page, http));
    }
}
