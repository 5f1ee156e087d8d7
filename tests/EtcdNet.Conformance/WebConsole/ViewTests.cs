using System.Collections.Concurrent;
using System.Globalization;
using System.Text.RegularExpressions;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace EtcdNet.Conformance.WebConsole;

/// <summary>Opens each view of the console in Chromium.</summary>
[Collection(ConsoleFixture.Name)]
public sealed class ViewTests(ConsoleFixture console)
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public Task Every_view_shows_the_cluster(bool hasAuth)
    {
        ConsoleScenario cluster = hasAuth ? console.Secured : console.Open;
        return console.VisitAsync(cluster.Servers[0].ClientUrl, "/", async page =>
        {
            if (hasAuth)
                await page.SignInAsync("root");
            await Expect(page.Page).ToHaveURLAsync($"{cluster.Servers[0].ClientUrl}console/#/overview");
            (string Name, Func<ConsolePage, ConsoleScenario, Task> Check)[] views =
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
        ConsoleScenario cluster = console.Open;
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

    [Fact]
    public Task The_theme_button_overrides_the_system_theme() => console.VisitAsync("leases", async page =>
    {
        ILocator body = page.Page.Locator("body");
        async Task<string> UseSystemThemeAsync(ColorScheme scheme)
        {
            await page.Page.EmulateMediaAsync(new() { ColorScheme = scheme });
            return await body.EvaluateAsync<string>("body => getComputedStyle(body).backgroundColor");
        }
        string dark = await UseSystemThemeAsync(ColorScheme.Dark), light = await UseSystemThemeAsync(ColorScheme.Light);
        Assert.NotEqual(dark, light);

        await page.ClickAsync("Toggle theme");
        await Expect(body).ToHaveCSSAsync("background-color", dark);
        await page.Page.ReloadAsync();
        await Expect(body).ToHaveCSSAsync("background-color", dark);

        // After a switch back to the system's theme, the console follows the system again.
        await page.ClickAsync("Toggle theme");
        await Expect(body).ToHaveCSSAsync("background-color", light);
        Assert.Equal(dark, await UseSystemThemeAsync(ColorScheme.Dark));
        await page.ClickAsync("Toggle theme");
        await Expect(body).ToHaveCSSAsync("background-color", light);
    });

    [Fact]
    public Task Each_client_has_its_own_request_rate() => console.VisitAsync("leases", async page =>
    {
        const string Busy = "busy-client", Idle = "idle-client";
        Uri member = console.Open.Servers[0].ClientUrl;
        using GrpcTestClient busy = new(member), idle = new(member);
        await Task.WhenAll(RequestAsync(busy, Busy), RequestAsync(idle, Idle));
        var polls = new ConcurrentQueue<IRequest>();
        page.Page.RequestFinished += (_, request) =>
        {
            if (request.Url.EndsWith("/inspection/clients", StringComparison.Ordinal))
                polls.Enqueue(request);
        };
        await page.NavigateAsync("Clients");

        // The rate depends on timing, so the expected value comes from the last two responses that the page received.
        await Deadline.UntilAsync(async () =>
        {
            await RequestAsync(busy, Busy);
            if (polls.ToArray() is not [.., var previous, var latest])
                return false;
            var (from, to) = (await ReadAsync(previous), await ReadAsync(latest));
            double expected = (to.Requests - from.Requests) / (to.Seconds - from.Seconds);
            return double.TryParse(await Rate(Busy).InnerTextAsync(), CultureInfo.InvariantCulture, out double shown)
                && Math.Abs(shown - expected) < expected / 100;
        }, ConsoleScenario.Limit, "the rate of the busy client");
        await Expect(Rate(Idle)).ToHaveTextAsync("0");

        ILocator Rate(string agent) => page.Rows("Clients", agent).GetByRole(AriaRole.Cell).Nth(3);

        static Task RequestAsync(GrpcTestClient client, string agent) => client.CallBytesAsync(
            "/etcdserverpb.Maintenance/Status", GrpcFrames.Encode(new StatusRequest()),
            new Dictionary<string, string> { ["user-agent"] = agent });

        static async Task<(double Seconds, double Requests)> ReadAsync(IRequest poll)
        {
            var response = ClientsResponse.Parser.ParseJson(await (await poll.ResponseAsync())!.TextAsync());
            return (response.Time / 1000d, response.Clients.Single(static each => each.UserAgent == Busy).Requests);
        }
    });

    [Fact]
    public async Task Backups_show_the_restorable_range_and_its_gap()
    {
        ServerProcess member = console.Open.Servers[0];
        // Only the names are read, so empty files can represent an earlier backup and its archived log.
        var status = await console.Open.CallAsync<StatusResponse>("Maintenance/Status", new StatusRequest());
        string backup = Path.Combine(
            console.Open.BackupDirectory(member.Name), $"m0_20200102T030400Z_{status.Header.ClusterId:x}-0_1");
        Task ArchiveAsync(int first, int last, int second) =>
            File.WriteAllTextAsync($"{backup}.{first:d20}-{last:d20}_20200102T0304{second}Z-0.log", "");
        // The member's first backup must not find these files.
        await Deadline.UntilAsync(
            () => Task.FromResult(member.Log.Contains("saved and verified a backup", StringComparison.Ordinal)),
            ConsoleScenario.Limit, "the first backup");
        await File.WriteAllTextAsync($"{backup}.db", "");
        await ArchiveAsync(5, 10, second: 10);
        await ArchiveAsync(11, 20, second: 20);
        await ArchiveAsync(31, 40, second: 40);

        await console.VisitAsync("backups", async page =>
        {
            const string From = "Restorable from Jan 2, 2020, 3:04:11 AM (revision 1)";
            await Expect(page.Page.GetByRole(AriaRole.Alert).Filter(new() { HasText = From })).ToHaveTextAsync(
                $"{From} to Jan 2, 2020, 3:04:21 AM. A gap follows: log entries 21 to 30 are missing.");

            await ArchiveAsync(21, 30, second: 30);
            await page.NavigateAsync("Leases");
            await page.NavigateAsync("Backups");
            await Expect(page.Page.GetByRole(AriaRole.Status).Filter(new() { HasText = From })).ToHaveTextAsync(
                $"{From} to Jan 2, 2020, 3:04:41 AM.");
        });
    }

    private static async Task OverviewAsync(ConsolePage page, ConsoleScenario cluster)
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
        }, ConsoleScenario.Limit, "data in all three charts");
    }

    private static async Task KeysAsync(ConsolePage page, ConsoleScenario cluster)
    {
        await page.StartWatchAsync("/watched/");
        await page.SeeAsync("Watching");
        await cluster.PutAsync($"/watched/{ConsoleScenario.Markup}", ConsoleScenario.Markup);
        await Expect(page.Rows("Events").Locator(".key"))
            .ToHaveTextAsync([$"/watched/{ConsoleScenario.Markup}", ConsoleScenario.Markup]);
        await page.Find(AriaRole.Treeitem, "app/").ClickAsync();
        await page.Find(AriaRole.Treeitem, ConsoleScenario.Markup).ClickAsync();
        await Expect(page.Find(AriaRole.Region, "Value")).ToHaveTextAsync("<script>alert(2)</script>");
        await page.Find(AriaRole.Treeitem, "config").ClickAsync();
        await Expect(page.Find(AriaRole.Region, "Value")).ToContainTextAsync("\"id\": 12345678901234567890,");
    }

    private static async Task UsageAsync(ConsolePage page, ConsoleScenario cluster)
    {
        await page.Rows("Prefixes", "/vault/").GetByRole(AriaRole.Link).WaitForAsync();
        await page.GoAsync("usage?prefix=/app/");
        await Expect(page.Rows("Largest keys")).ToHaveCountAsync(3);
        await Expect(page.Rows("Largest keys", ConsoleScenario.Markup)).ToBeVisibleAsync();
        await Expect(page.Rows("Most written keys", "/app/config")).ToBeVisibleAsync();
        await page.Find(AriaRole.Link, "All keys").ClickAsync();
        await Expect(page.Rows("Prefixes", "/app/").GetByRole(AriaRole.Cell).Nth(1)).ToHaveTextAsync("3");
    }

    private static async Task LeasesAsync(ConsolePage page, ConsoleScenario cluster)
    {
        ILocator lease = page.Rows("Leases", "000000000001ea5e");
        await Expect(lease.GetByRole(AriaRole.Timer)).ToHaveTextAsync(new Regex(@"^(1h|[45]\dm)"));
        await lease.GetByText(new Regex(@"^\d+ keys$")).ClickAsync();
        await Expect(lease.GetByRole(AriaRole.Link)).ToContainTextAsync([ConsoleScenario.Markup, "/app/leader"]);
    }

    private static async Task ClientsAsync(ConsolePage page, ConsoleScenario cluster)
    {
        using var client = new GrpcTestClient(cluster.Servers[0].ClientUrl);
        using var watch = client.Open<WatchRequest, WatchResponse>(
            "/etcdserverpb.Watch/Watch",
            new Dictionary<string, string>(cluster.Headers) { ["user-agent"] = ConsoleScenario.Markup });
        foreach (var (key, end) in (ValueTuple<string, string>[])[("/app/", "/app0"), (new string('k', 200), "")])
        {
            watch.Send(new WatchRequest
            {
                CreateRequest = new() { Key = ConsoleScenario.Bytes(key), RangeEnd = ConsoleScenario.Bytes(end) },
            });
            Assert.True((await watch.NextAsync()).Created);
        }
        await cluster.PutAsync($"/slow/request/{new string('k', 100)}", "");

        ILocator row = page.Rows("Clients", ConsoleScenario.Markup);
        await row.GetByText("2 watches").ClickAsync();
        await Expect(row).ToContainTextAsync(cluster.Headers.Count == 0 ? "Anonymous" : "root");
        await Expect(row).ToContainTextAsync("Prefix /app/");
        await Expect(row).ToContainTextAsync($"Key {new string('k', 128)}…");
        await Expect(page.Rows("Slow requests", "/slow/request").First).ToContainTextAsync("KV/Put");
    }

    private static async Task AccessAsync(ConsolePage page, ConsoleScenario cluster)
    {
        await Expect(page.Rows("Users")).ToContainTextAsync([ConsoleScenario.Markup, "app", "root"]);
        await Expect(page.Rows("Roles", "/app/").GetByRole(AriaRole.Listitem))
            .ToHaveTextAsync(["Read and write Prefix /app/", "Read Prefix /shared/"]);
        await Expect(page.Page.GetByRole(AriaRole.Alert)).ToHaveCountAsync(cluster.Headers.Count == 0 ? 1 : 0);
    }

    private static async Task BackupsAsync(ConsolePage page, ConsoleScenario cluster)
    {
        await page.SeeAsync("Every 1h");
        await page.SeeAsync("Last success");
        await Expect(page.Page.Locator("tbody code").First).ToContainTextAsync("m0");
    }
}
