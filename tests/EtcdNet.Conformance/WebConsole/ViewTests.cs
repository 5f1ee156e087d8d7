using System.Text.RegularExpressions;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace EtcdNet.Conformance.WebConsole;

/// <summary>Opens each view of the console in Chromium.</summary>
[Collection(ConsoleFixture.Name)]
[Trait("needs", "tools")]
public sealed class ViewTests(ConsoleFixture console)
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public Task Every_view_shows_the_cluster(bool hasAuth)
    {
        ConsoleCluster cluster = hasAuth ? console.Secured : console.Open;
        return console.VisitAsync(cluster.Members[0].ClientUrl, "/", async page =>
        {
            if (hasAuth)
                await page.SignInAsync("root");
            await Expect(page.Page).ToHaveURLAsync($"{cluster.Members[0].ClientUrl}console/#/overview");
            (string Name, Func<ConsolePage, ConsoleCluster, Task> Check)[] views =
            [
                ("Overview", OverviewAsync), ("Keys", KeysAsync), ("Usage", UsageAsync), ("Leases", LeasesAsync),
                ("Clients", ClientsAsync), ("Users and roles", AccessAsync), ("Backups", BackupsAsync),
            ];
            await Expect(page.Find(AriaRole.Navigation, "Main").GetByRole(AriaRole.Link))
                .ToHaveTextAsync(views.Select(static view => view.Name));
            foreach (var (name, check) in views)
            {
                await page.NavigateAsync(name);
                await check(page, cluster);
                // The views look the same with authentication, and axe is slow.
                if (!hasAuth)
                    await page.AssertAccessibleAsync();
            }
        });
    }

    [Fact]
    public async Task An_alarm_is_shown_and_can_be_disarmed()
    {
        ConsoleCluster cluster = console.Open;
        var status = await cluster.CallAsync<StatusResponse>("Maintenance/Status", new StatusRequest());
        Task<AlarmResponse> AlarmAsync(AlarmRequest.Types.AlarmAction action) => cluster.CallAsync<AlarmResponse>(
            "Maintenance/Alarm",
            new AlarmRequest { Action = action, MemberID = status.Header.MemberId, Alarm = AlarmType.Nospace });
        await AlarmAsync(AlarmRequest.Types.AlarmAction.Activate);
        try
        {
            await console.VisitAsync("overview", async page =>
            {
                await Expect(page.Rows("Members", "NOSPACE")).ToContainTextAsync("m0");
                await Expect(page.Find(AriaRole.Listitem, "alarms: error")).ToBeVisibleAsync();
                await page.AssertAccessibleAsync();
                await page.ClickAsync("Disarm NOSPACE on m0");
                await page.ClickAsync("Disarm");
                await Expect(page.Rows("Members", "NOSPACE")).ToHaveCountAsync(0);
                Assert.Empty((await AlarmAsync(AlarmRequest.Types.AlarmAction.Get)).Alarms);
            });
        }
        finally
        {
            await AlarmAsync(AlarmRequest.Types.AlarmAction.Deactivate);
        }
    }

    [Fact]
    public async Task Usage_drills_down_to_a_key_whose_name_was_truncated()
    {
        string folder = new('f', 1100);
        await console.Open.PutAsync("/usage/large/a/1", new string('v', 30_000));
        await console.Open.PutAsync($"/usage/large/{folder}/2", new string('v', 60_000));
        await console.Open.PutAsync("/usage/small/3", new string('v', 10_000));
        await console.VisitAsync("usage?prefix=/usage/", async page =>
        {
            ILocator tiles = page.Find(AriaRole.Group, "Treemap").GetByRole(AriaRole.Link);
            await Expect(tiles).ToContainTextAsync(["large/", "small/"]);
            await tiles.First.ClickAsync();
            await Expect(tiles).ToContainTextAsync(["f…", "a/"]);
            await page.ClickAsync("Keys");
            await Expect(tiles).ToContainTextAsync(["1 key · 50%", "1 key · 50%"]);

            // The response has only the start of the key, so the link lists the keys with that prefix.
            await page.Rows("Largest keys", "f…").GetByRole(AriaRole.Link).ClickAsync();
            await page.Find(AriaRole.Treeitem, "2").ClickAsync();
            await page.SeeAsync("58.6 KiB");
        });
    }

    [Fact]
    public Task The_console_works_with_only_a_keyboard() => console.VisitAsync("overview", async page =>
    {
        await console.Open.PutAsync("/keyboard/a/1", "one");
        await console.Open.PutAsync("/keyboard/a/2", "two");
        await console.Open.PutAsync("/keyboard/b/3", "three");
        IKeyboard keyboard = page.Page.Keyboard;
        async Task PressAsync(string key, ILocator focused)
        {
            await focused.WaitForAsync();
            await keyboard.PressAsync(key);
            await Expect(focused).ToBeFocusedAsync();
        }
        async Task TabToAsync(ILocator target)
        {
            for (int i = 0; !await target.EvaluateAsync<bool>("element => element === document.activeElement"); i++)
            {
                Assert.True(i < 30, $"the Tab key does not reach {target}");
                await keyboard.PressAsync("Tab");
            }
        }

        await TabToAsync(page.Find(AriaRole.Link, "Keys"));
        await keyboard.PressAsync("Enter");
        await Expect(page.Find(AriaRole.Heading, "Keys")).ToBeFocusedAsync();
        await TabToAsync(page.Find(AriaRole.Textbox, "Go to prefix"));
        await keyboard.TypeAsync("/keyboard/\n");
        await TabToAsync(page.Find(AriaRole.Treeitem, "a/"));
        await keyboard.PressAsync("ArrowRight");
        await PressAsync("ArrowRight", page.Find(AriaRole.Treeitem, "1"));
        await PressAsync("End", page.Find(AriaRole.Treeitem, "b/"));
        await PressAsync("ArrowUp", page.Find(AriaRole.Treeitem, "2"));
        await keyboard.PressAsync("Enter");

        await TabToAsync(page.Find(AriaRole.Button, "Delete"));
        await keyboard.PressAsync("Enter");
        await Expect(page.Find(AriaRole.Button, "Cancel")).ToBeFocusedAsync();
        await keyboard.PressAsync("Escape");
        await Expect(page.Dialog).ToHaveCountAsync(0);
        await PressAsync("Shift+Tab", page.Find(AriaRole.Button, "Edit"));
        await keyboard.PressAsync("Enter");
        await keyboard.TypeAsync("twenty-");
        await TabToAsync(page.Find(AriaRole.Button, "Review"));
        await keyboard.PressAsync("Enter");
        await keyboard.PressAsync("Enter");
        await page.SeeToastAsync("The key was saved.");
        await console.Open.AssertValueAsync("/keyboard/a/2", "twenty-two");
    });

    private static async Task OverviewAsync(ConsolePage page, ConsoleCluster cluster)
    {
        await Expect(page.Rows("Members", "follower")).ToHaveCountAsync(2);
        await Expect(page.Rows("Members", "leader")).ToContainTextAsync("of 2 GiB");
        await Expect(page.Find(AriaRole.Listitem, "open-access: warning").Or(
            page.Find(AriaRole.Listitem, "open-access: info"))).ToHaveCountAsync(cluster.Headers.Count == 0 ? 1 : 0);
        await page.ClickAsync("Compare hashes");
        await page.SeeAsync("Hashes compared at");
        ILocator charts = page.Page.GetByRole(AriaRole.Img, new() { NameRegex = new Regex("seconds: peak") });
        await Deadline.UntilAsync(async () =>
        {
            await cluster.PutAsync("/activity", "");
            return await charts.CountAsync() == 3;
        }, ConsoleCluster.Limit, "data in all three charts");
    }

    private static async Task KeysAsync(ConsolePage page, ConsoleCluster cluster)
    {
        await page.StartWatchAsync("/watched/");
        await page.SeeAsync("Watching");
        await cluster.PutAsync($"/watched/{ConsoleCluster.Markup}", ConsoleCluster.Markup);
        await Expect(page.Rows("Events").Locator(".key"))
            .ToHaveTextAsync([$"/watched/{ConsoleCluster.Markup}", ConsoleCluster.Markup]);
        await page.Find(AriaRole.Treeitem, "app/").ClickAsync();
        await page.Find(AriaRole.Treeitem, ConsoleCluster.Markup).ClickAsync();
        await Expect(page.Find(AriaRole.Region, "Value")).ToHaveTextAsync("<script>alert(2)</script>");
        await page.Find(AriaRole.Treeitem, "config").ClickAsync();
        await Expect(page.Find(AriaRole.Region, "Value")).ToContainTextAsync("\"id\": 12345678901234567890,");
    }

    private static async Task UsageAsync(ConsolePage page, ConsoleCluster cluster)
    {
        await page.Rows("Prefixes", "/vault/").GetByRole(AriaRole.Link).WaitForAsync();
        await page.GoAsync("usage?prefix=/app/");
        await Expect(page.Rows("Largest keys")).ToHaveCountAsync(3);
        await Expect(page.Rows("Largest keys", ConsoleCluster.Markup)).ToBeVisibleAsync();
        await Expect(page.Rows("Most written keys", "/app/config")).ToBeVisibleAsync();
        await page.Find(AriaRole.Link, "All keys").ClickAsync();
        await Expect(page.Rows("Prefixes", "/app/").GetByRole(AriaRole.Cell).Nth(1)).ToHaveTextAsync("3");
    }

    private static async Task LeasesAsync(ConsolePage page, ConsoleCluster cluster)
    {
        ILocator lease = page.Rows("Leases", "000000000001ea5e");
        await Expect(lease.GetByRole(AriaRole.Timer)).ToHaveTextAsync(new Regex(@"^(1h|[45]\dm)"));
        await lease.GetByText("Show keys").ClickAsync();
        await Expect(lease.GetByRole(AriaRole.Link)).ToContainTextAsync([ConsoleCluster.Markup, "/app/leader"]);
    }

    private static async Task ClientsAsync(ConsolePage page, ConsoleCluster cluster)
    {
        using var client = new GrpcTestClient(cluster.Members[0].ClientUrl);
        using var watch = client.Open<WatchRequest, WatchResponse>(
            "/etcdserverpb.Watch/Watch",
            new Dictionary<string, string>(cluster.Headers) { ["user-agent"] = ConsoleCluster.Markup });
        foreach (var (key, end) in (ValueTuple<string, string>[])[("/app/", "/app0"), (new string('k', 200), "")])
        {
            watch.Send(new WatchRequest
            {
                CreateRequest = new() { Key = ConsoleCluster.Bytes(key), RangeEnd = ConsoleCluster.Bytes(end) },
            });
            Assert.True((await watch.NextAsync()).Created);
        }
        await cluster.PutAsync($"/slow/request/{new string('k', 100)}", "");

        ILocator row = page.Rows("Clients", ConsoleCluster.Markup);
        await row.GetByText("2 watches").ClickAsync();
        await Expect(row).ToContainTextAsync(cluster.Headers.Count == 0 ? "Anonymous" : "root");
        await Expect(row).ToContainTextAsync("Prefix /app/");
        await Expect(row).ToContainTextAsync($"Key {new string('k', 128)}…");
        await Expect(page.Rows("Slow requests", "/slow/request").First).ToContainTextAsync("KV/Put");
    }

    private static async Task AccessAsync(ConsolePage page, ConsoleCluster cluster)
    {
        await Expect(page.Rows("Users")).ToContainTextAsync([ConsoleCluster.Markup, "app", "root"]);
        await Expect(page.Rows("Roles", "/app/").GetByRole(AriaRole.Listitem))
            .ToHaveTextAsync(["Read and write Prefix /app/", "Read Prefix /shared/"]);
        await Expect(page.Page.GetByRole(AriaRole.Alert)).ToHaveCountAsync(cluster.Headers.Count == 0 ? 1 : 0);
    }

    private static async Task BackupsAsync(ConsolePage page, ConsoleCluster cluster)
    {
        await page.SeeAsync("Every 1h");
        await page.SeeAsync("Last success");
        await Expect(page.Page.Locator("tbody code").First).ToContainTextAsync("m0");
    }
}
