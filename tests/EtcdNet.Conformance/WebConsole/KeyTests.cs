using System.Text;
using System.Text.Json;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace EtcdNet.Conformance.WebConsole;

/// <summary>Reads and writes keys in the console's Keys view.</summary>
[Collection(ConsoleFixture.Name)]
public sealed class KeyTests(ConsoleFixture console)
{
    private ConsoleScenario Cluster => console.Open;

    [Fact]
    public async Task The_history_shows_each_change_also_after_a_compaction()
    {
        long first = await Cluster.PutAsync("/history", """{"name":"web","replicas":1}""");
        long compacted = await Cluster.PutAsync("/unrelated", "");
        await Cluster.PutAsync("/history", """{"name":"web","replicas":2}""");
        await Cluster.CallAsync<CompactionResponse>("KV/Compact", new CompactionRequest { Revision = compacted });
        await console.VisitAsync("keys?key=/history", async page =>
        {
            // The tabs move when the key has loaded, which could happen between the press and the release of a click.
            await page.Find(AriaRole.Button, "Edit").WaitForAsync();
            await page.Find(AriaRole.Link, "History").ClickAsync();
            ILocator versions = page.Find(AriaRole.List, "Versions").GetByRole(AriaRole.Listitem);
            await Expect(versions.First.Locator("del, ins"))
                .ToHaveTextAsync(["− \"replicas\": 1", "+ \"replicas\": 2"]);
            await page.AssertAccessibleAsync();
            await page.Page.GetByText($"Revision {first}", new() { Exact = true }).ClickAsync();
            await Expect(versions.Last.Locator("ins")).ToContainTextAsync(["\"name\": \"web\"", "\"replicas\": 1"]);

            await page.ClickAsync("Delete");
            await page.ClickAsync("Delete");
            await Expect(versions).ToContainTextAsync(["Deleted", "version 2", "Created"]);
            await Cluster.AssertValueAsync("/history", null);
        });
    }

    [Fact]
    public async Task Edit_delete_and_create_do_not_overwrite_a_concurrent_change()
    {
        await Cluster.PutAsync("/guarded", "original");
        await console.VisitAsync("keys?key=/guarded", async page =>
        {
            await page.ClickAsync("Edit");
            await page.AssertAccessibleAsync();
            long revision = await Cluster.PutAsync("/guarded", "theirs");
            await SaveAsync(page, "mine");
            await Expect(page.Dialog).ToContainTextAsync($"Conflict. The key was changed at revision {revision}");
            await page.AssertAccessibleAsync();
            await page.ClickAsync("Cancel");
            await Expect(page.Find(AriaRole.Region, "Value")).ToHaveTextAsync("theirs");

            await Cluster.PutAsync("/guarded", "newer");
            await page.ClickAsync("Delete");
            await page.ClickAsync("Delete");
            await Expect(page.Dialog).ToContainTextAsync("Conflict.");
            await page.ClickAsync("Cancel");

            await page.ClickAsync("New key");
            await page.Find(AriaRole.Textbox, "Key").FillAsync("/guarded");
            await SaveAsync(page, "mine");
            await Expect(page.Dialog).ToContainTextAsync("A key with this name already exists.");
            await Cluster.AssertValueAsync("/guarded", "newer");
        });
    }

    [Fact]
    public async Task Edits_preserve_binary_data_line_endings_and_the_lease()
    {
        const string Key = "/exact/\u00ff\0\u00e2\u0080\u00ae&#%";
        const string ShownKey = @"\xff\x00\u{202e}&#%";
        await Cluster.PutAsync("/exact/lines", "a\r\nb\r\n", ConsoleScenario.LeaseId);
        await console.VisitAsync("keys?key=/exact/lines", async page =>
        {
            await page.ClickAsync("Edit");
            await SaveAsync(page, "a\n\u00e9\n");
            await page.SeeToastAsync("The key was saved.");
            await Cluster.AssertValueAsync("/exact/lines", "a\r\n\u00c3\u00a9\r\n");
            Assert.Equal(ConsoleScenario.LeaseId, (await Cluster.GetAsync("/exact/lines"))!.Lease);

            await page.ClickAsync("New key");
            await page.Find(AriaRole.Textbox, "Key").FillAsync($"/exact/{ShownKey}");
            await page.ClickAsync("Hex");
            await page.Find(AriaRole.Textbox, "Value").FillAsync("00 f");
            await page.ClickAsync("Review");
            await page.SeeAsync("Invalid hex.");
            await SaveAsync(page, "00 ff 0d 41");
            await Expect(page.Find(AriaRole.Treeitem, ShownKey)).ToHaveAttributeAsync("aria-selected", "true");
            await Cluster.AssertValueAsync(Key, "\0\u00ff\rA");
            await Expect(page.Find(AriaRole.Region, "Value")).ToHaveTextAsync("00000000 00 ff 0d 41 ...A");
            await page.ClickAsync("Text");
            await Expect(page.Find(AriaRole.Region, "Value")).ToHaveTextAsync(@"\x00\xff\rA");
        });
    }

    [Fact]
    public async Task Edits_in_firefox_preserve_the_other_bytes_and_the_lease()
    {
        // The key as a link shows it, its value, the typed text and the new value. Typing begins at the start.
        (string Shown, string Key, string Value, string Typed, string Saved)[] edits =
        [
            ("lf", "lf", "\n\ta \n", "x\n", "x\n\n\ta \n"),
            ("crlf", "crlf", "\u00ef\u00bb\u00bfa\r\n", "\u00e9\n", "\u00ef\u00bb\u00bf\u00c3\u00a9\r\na\r\n"),
            (@"\xff\x00", "\u00ff\0", "\0\u00ff\rA\n", "c3", "\u00c3\0\u00ff\rA\n"),
        ];
        await using var firefox = new Firefox();
        await firefox.OpenAsync(new Uri(Cluster.Servers[0].ClientUrl, "/console/#/keys"));
        foreach (var (shown, key, value, typed, saved) in edits)
        {
            await Cluster.PutAsync($"/firefox/{key}", value, ConsoleScenario.LeaseId);
            string name = JsonSerializer.Serialize($"/firefox/{shown}");
            await firefox.UntilAsync($"location.hash = '#/keys?key=' + encodeURIComponent({name})");
            await firefox.UntilAsync($"document.querySelector('h2.key')?.textContent === {name}");
            await firefox.PressAsync("Edit");
            await firefox.TypeAsync(typed);
            await firefox.PressAsync("Review");
            await firefox.PressAsync("Save");
            await firefox.UntilAsync("!document.querySelector('dialog')");
            await Cluster.AssertValueAsync($"/firefox/{key}", saved);
            Assert.Equal(ConsoleScenario.LeaseId, (await Cluster.GetAsync($"/firefox/{key}"))!.Lease);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_value_of_one_megabyte_can_be_viewed_downloaded_and_edited(bool isBinary)
    {
        byte[] bytes = new byte[1_000_000];
        var random = new Random(TestSeed.Next());
        if (isBinary)
            random.NextBytes(bytes);
        else
            random.GetItems("abcdefghijklmnopqrstuvwxyz <>&\n"u8, bytes);
        string key = isBinary ? "/large/binary" : "/large/text";
        string value = Encoding.Latin1.GetString(bytes);
        await Cluster.PutAsync(key, value);
        await console.VisitAsync($"keys?key={key}", async page =>
        {
            await page.SeeAsync("976.6 KiB");
            await page.ClickAsync("Show more");
            await page.SeeAsync(isBinary ? "Showing the first 1.6%" : "Showing the first 13.1%");
            IDownload download = await page.Page.RunAndWaitForDownloadAsync(() => page.ClickAsync("Download"));
            Assert.Equal(bytes, await File.ReadAllBytesAsync(await download.PathAsync()));

            await page.ClickAsync("Edit");
            await page.Page.Keyboard.InsertTextAsync("21");
            await page.ClickAsync("Review");
            await page.ClickAsync("Save");
            await page.SeeToastAsync("The key was saved.");
            await Cluster.AssertValueAsync(key, (isBinary ? "!" : "21") + value);
        });
    }

    [Fact]
    public async Task A_large_folder_is_loaded_a_page_at_a_time()
    {
        string[] names = [.. Enumerable.Range(0, 250).Select(static n => $"{n:000}")];
        await Cluster.PutAllAsync(names.Select(static name => $"/paged/{name}"));
        await console.VisitAsync("keys?prefix=/paged/", async page =>
        {
            ILocator rows = page.Page.GetByRole(AriaRole.Treeitem);
            await Expect(rows).ToHaveTextAsync([.. names[..200], "Load more"]);
            await rows.Last.ClickAsync();
            await Expect(rows).ToHaveTextAsync(names);

            await page.GoAsync("keys?key=/paged/240");
            await Expect(page.Find(AriaRole.Treeitem, "240")).ToHaveAttributeAsync("aria-selected", "true");
            await Expect(page.Find(AriaRole.Treeitem, "240")).ToBeInViewportAsync();
            await page.Find(AriaRole.Treeitem, "Show from the start").ClickAsync();
            await page.Find(AriaRole.Treeitem, "000").WaitForAsync();
        });
    }

    [Theory]
    [InlineData("\ufeff", "name=web")]
    [InlineData("", "\U0001f469\u200d\U0001f4bb \u0645\u06cc\u200c\u0631\u0648\u0645")]
    [InlineData("", "\U0001f3f4\U000e0067\U000e0062\U000e0073\U000e0063\U000e0074\U000e007f")]
    public async Task Text_with_a_byte_order_mark_or_joiners_is_edited_as_text(string mark, string text)
    {
        await Cluster.PutAsync("/joined", Encoding.Latin1.GetString(Encoding.UTF8.GetBytes(mark + text)));
        await console.VisitAsync("keys?key=/joined", async page =>
        {
            await page.ClickAsync("Edit");
            Assert.Equal(text, await page.Find(AriaRole.Textbox, "Value").InputValueAsync());
            await page.ClickAsync("Hex");
            await page.ClickAsync("Text");
            await SaveAsync(page, "#" + text);
            await page.SeeToastAsync("The key was saved.");
            Assert.Equal($"{mark}#{text}", (await Cluster.GetAsync("/joined"))!.Value.ToStringUtf8());
        });
    }

    [Fact]
    public async Task An_edit_that_breaks_json_gets_a_warning_but_can_be_saved()
    {
        await Cluster.PutAsync("/json", "[1]");
        await console.VisitAsync("keys?key=/json", async page =>
        {
            await page.ClickAsync("Edit");
            await page.ClickAsync("Review");
            await Expect(page.Dialog.GetByRole(AriaRole.Alert)).ToHaveCountAsync(0);
            await page.ClickAsync("Back");
            await page.Find(AriaRole.Textbox, "Value").FillAsync("[1,]");
            await page.ClickAsync("Review");
            await page.SeeAsync("The value is no longer valid JSON.");
            await page.AssertAccessibleAsync();
            await page.ClickAsync("Save");
            await page.SeeToastAsync("The key was saved.");
        });
    }

    internal static async Task SaveAsync(ConsolePage page, string value)
    {
        await page.Find(AriaRole.Textbox, "Value").FillAsync(value);
        await page.ClickAsync("Review");
        await page.ClickAsync("Save");
    }
}
