using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace EtcdNet.Conformance.WebConsole;

/// <summary>Checks that the editor keeps what the user typed, and stores only what the user reviewed.</summary>
[Collection(ConsoleFixture.Name)]
public sealed class DraftTests(ConsoleFixture console)
{
    private ConsoleScenario Cluster => console.Open;

    [Fact]
    public Task Typed_text_survives_escape_reload_and_going_back() => console.VisitAsync("backups", async page =>
    {
        Task EscapeAsync() => page.Page.Keyboard.PressAsync("Escape");
        await page.NavigateAsync("Keys");
        await page.ClickAsync("New key");
        await EscapeAsync();
        await Expect(page.Dialog).ToHaveCountAsync(0);

        await page.ClickAsync("New key");
        await Value(page).FillAsync("unsaved");
        await page.AnswerAsync(EscapeAsync, yes: false);
        await page.AnswerAsync(EscapeAsync, yes: false);
        await page.AnswerAsync(() => page.Page.EvaluateAsync("void setTimeout(() => location.reload())"), yes: false);
        await page.Page.EvaluateAsync("history.back()");
        await Expect(page.Page).ToHaveTitleAsync("Backups · EtcdNet");
        await Expect(Value(page)).ToHaveValueAsync("unsaved");
        await page.AnswerAsync(EscapeAsync, yes: true);
        await Expect(page.Dialog).ToHaveCountAsync(0);
        await page.Page.ReloadAsync();
    });

    [Fact]
    public async Task After_a_conflict_the_text_can_be_merged_and_saved()
    {
        await Cluster.PutAsync("/merged", "a=1\nb=1\n");
        await console.VisitAsync("keys?key=/merged", async page =>
        {
            await page.ClickAsync("Edit");
            await Cluster.PutAsync("/merged", "a=1\nb=2\n");
            await KeyTests.SaveAsync(page, "a=2\nb=1\n");
            await page.SeeAsync("Conflict.");
            await Expect(page.Dialog.Locator("ins")).ToHaveTextAsync(["+b=2", "+a=2", "+b=1"]);
            await Expect(page.Find(AriaRole.Button, "Back")).ToBeFocusedAsync();
            await page.ClickAsync("Back");
            await Expect(Value(page)).ToHaveValueAsync("a=2\nb=1\n");
            await Value(page).FillAsync("a=2\nb=2\n");
            await page.ClickAsync("Review");

            // The second attempt is guarded too.
            await Cluster.DeleteAsync("/merged");
            await page.ClickAsync("Overwrite");
            await page.SeeAsync("The key was deleted after you loaded it.");
            await Cluster.AssertValueAsync("/merged", null);
            await page.ClickAsync("Save");
            await page.SeeToastAsync("The key was created.");
            await Cluster.AssertValueAsync("/merged", "a=2\nb=2\n");
        });
    }

    [Fact]
    public Task The_second_click_of_a_double_click_presses_no_button() => console.VisitAsync("keys", async page =>
    {
        await page.ClickAsync("New key");
        await page.Find(AriaRole.Textbox, "Key").FillAsync("/double");
        await page.ClickAsync("Review");
        await page.Find(AriaRole.Button, "Save").HoverAsync();
        await page.Page.Mouse.DownAsync(new() { ClickCount = 2 });
        await page.Page.Mouse.UpAsync(new() { ClickCount = 2 });
        await page.ClickAsync("Back");
        await Cluster.AssertValueAsync("/double", null);
    });

    [Fact]
    public Task The_review_points_out_escapes_and_broken_json() => console.VisitAsync("keys", async page =>
    {
        await page.ClickAsync("New key");
        await page.Find(AriaRole.Textbox, "Key").FillAsync(@"/paths/C:\temp\new");
        await Value(page).FillAsync("""{"a": 1,}""");
        await page.ClickAsync("Review");
        await page.SeeAsync(@"\t is a tab, \n is a line feed");
        await page.SeeAsync("The value is not valid JSON.");
        await page.ClickAsync("Back");
        await page.Find(AriaRole.Textbox, "Key").FillAsync(@"/paths/C:\\temp\\new");
        await Value(page).FillAsync("""{"a": 1}""");
        await page.ClickAsync("Review");
        await Expect(page.Dialog.GetByRole(AriaRole.Alert)).ToHaveCountAsync(0);
    });

    [Fact]
    public Task Pasted_line_endings_are_kept_or_their_change_is_reported() => console.VisitAsync("keys", async page =>
    {
        async Task PasteAsync(string text)
        {
            await page.Page.EvaluateAsync("text => navigator.clipboard.writeText(text)", text);
            await Value(page).PressAsync("Control+V");
        }
        await page.Page.Context.GrantPermissionsAsync(["clipboard-read", "clipboard-write"]);
        await page.ClickAsync("New key");
        await page.Find(AriaRole.Textbox, "Key").FillAsync("/pasted");
        await PasteAsync("a\r\nb\r\n");
        await Expect(Value(page)).ToHaveValueAsync("a\nb\n");
        await page.ClickAsync("Review");
        await page.ClickAsync("Save");
        await page.Find(AriaRole.Heading, "/pasted").WaitForAsync();
        await Cluster.AssertValueAsync("/pasted", "a\r\nb\r\n");

        await page.ClickAsync("Edit");
        await page.ClickAsync("LF");
        await PasteAsync("c\r\n");
        await page.SeeAsync("The pasted line endings were changed.");
        await page.ClickAsync("Review");
        await page.ClickAsync("Save");
        await page.SeeToastAsync("The key was saved.");
        await Cluster.AssertValueAsync("/pasted", "c\na\nb\n");
    });

    [Theory]
    [InlineData(1_700_000)]
    [InlineData(3_000_000)]
    public Task A_value_that_is_too_large_names_the_limit(int length) => console.VisitAsync("keys", async page =>
    {
        await page.ClickAsync("New key");
        await page.Find(AriaRole.Textbox, "Key").FillAsync("/huge");
        // The browser is slow to lay out a large text, unless it is hidden.
        await Value(page).EvaluateAsync(
            "(area, length) => { area.value = 'v'.repeat(length); area.form.requestSubmit(); }", length);
        await page.ClickAsync("Save");
        await page.SeeAsync("raise --max-request-bytes");
    });

    private static ILocator Value(ConsolePage page) => page.Find(AriaRole.Textbox, "Value");
}
