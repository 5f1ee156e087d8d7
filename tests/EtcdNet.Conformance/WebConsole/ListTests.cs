using System.Text;
using EtcdNet.Protocol.Etcdserverpb;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace EtcdNet.Conformance.WebConsole;

/// <summary>Checks that searches, sums and long lists are complete.</summary>
[Collection(ConsoleFixture.Name)]
public sealed class ListTests(ConsoleFixture console)
{
    private ConsoleScenario Cluster => console.Open;

    [Fact]
    public async Task A_search_ignores_case_and_the_form_of_accents()
    {
        string[] keys = ["/names/E\u0301cole", "/names/\u00c9cole", "/names/МОСКВА"];
        await Cluster.PutAllAsync(keys.Select(static key => Encoding.Latin1.GetString(Encoding.UTF8.GetBytes(key))));
        await console.VisitAsync("keys", async page =>
        {
            (string, string[])[] searches = [("\u00e9cole", keys[..2]), ("москва", keys[2..]), ("e\u0301c", keys[..2])];
            foreach ((string text, string[] found) in searches)
            {
                await page.GoAsync($"keys?search={Uri.EscapeDataString(text)}");
                await Expect(page.Find(AriaRole.List, "Matches").GetByRole(AriaRole.Link)).ToHaveTextAsync(found);
            }
        });
    }

    [Fact]
    public async Task Usage_counts_all_keys_of_a_folder_and_keeps_its_measure()
    {
        IEnumerable<string> keys = Enumerable.Range(0, 40).Select(static n => $"/sum/app/{(n < 25 ? "a" : "b")}/{n}");
        await Cluster.PutAllAsync(["/sum/app/config", .. keys]);
        await console.VisitAsync("usage?prefix=/sum/", async page =>
        {
            await page.ClickAsync("Keys");
            ILocator rows = page.Rows("Prefixes");
            await Expect(rows.Locator("td:is(:first-child, :nth-child(2), :last-child)")).ToHaveTextAsync(
            [
                "app/", "41", "100%", "app/a/", "25", "61%", "app/b/", "15", "36.6%",
                "app/ (keys at this level)", "1", "2.4%",
            ]);
            await rows.First.GetByRole(AriaRole.Link).ClickAsync();
            await Expect(rows).ToHaveCountAsync(3);
            await Expect(page.Find(AriaRole.Button, "Keys")).ToHaveAttributeAsync("aria-pressed", "true");
        });
    }

    [Fact]
    public async Task A_lease_is_found_by_its_id_and_lists_all_of_its_keys()
    {
        const long Lease = 0xfeed;
        string[] keys = [.. Enumerable.Range(0, 150).Select(static n => $"/leased/{n:000}")];
        await Cluster.CallAsync<LeaseGrantResponse>(
            "Lease/LeaseGrant", new LeaseGrantRequest { ID = Lease, TTL = 3600 });
        await Cluster.PutAllAsync(keys, Lease);
        await console.VisitAsync("leases", async page =>
        {
            await Expect(page.Rows("Leases")).ToHaveCountAsync(2);
            await page.Find(AriaRole.Searchbox, "Search IDs").FillAsync("FEED");
            await Expect(page.Rows("Leases")).ToHaveCountAsync(1);
            await page.Page.GetByText("150 keys").ClickAsync();
            await Expect(page.Rows("Leases").GetByRole(AriaRole.Link)).ToHaveTextAsync(keys[..100]);
            await page.ClickAsync("Next");
            await Expect(page.Rows("Leases").GetByRole(AriaRole.Link)).ToHaveTextAsync(keys[100..]);
        });
    }
}
