using EtcdNet.Testing.Processes;
using Microsoft.Playwright;

namespace EtcdNet.Conformance.WebConsole;

/// <summary>One browser and two clusters. The tests that share them run one at a time and use their own keys.</summary>
public sealed class ConsoleFixture : IAsyncLifetime
{
    public const string Name = "Web console";

    private IPlaywright? _playwright;
    private IBrowser? _browser;

    /// <summary>A cluster without authentication.</summary>
    internal ConsoleScenario Open { get; } = new();

    /// <summary>A cluster with authentication.</summary>
    internal ConsoleScenario Secured { get; } = new();

    public async ValueTask InitializeAsync() => await Task.WhenAll(
        LaunchAsync(Require.Program("chromium")), Open.StartAsync(hasAuth: false), Secured.StartAsync(hasAuth: true));

    public async ValueTask DisposeAsync()
    {
        await Open.DisposeAsync();
        await Secured.DisposeAsync();
        if (_browser is not null)
            await _browser.DisposeAsync();
        _playwright?.Dispose();
    }

    /// <summary>Opens an empty page. In this browser, every name under <c>.test</c> resolves to 127.0.0.1.</summary>
    internal Task<IPage> NewPageAsync() => _browser!.NewPageAsync(new() { IgnoreHTTPSErrors = true });

    /// <summary>Runs a test in a new page, and then checks that the page reported no problem.</summary>
    internal async Task VisitAsync(Uri member, string path, Func<ConsolePage, Task> test)
    {
        await using IBrowserContext context = await _browser!.NewContextAsync(new()
        {
            ViewportSize = new() { Width = 1280, Height = 800 },
            ReducedMotion = ReducedMotion.Reduce,
            Locale = "en-US",
            TimezoneId = "UTC",
        });
        ConsolePage page = await ConsolePage.CreateAsync(context, member);
        try
        {
            await page.Page.GotoAsync(new Uri(member, path).AbsoluteUri);
            await test(page);
        }
        catch (Exception error) when (error is TimeoutException or PlaywrightException)
        {
            string shown = await page.Page.Locator("body").InnerTextAsync();
            Assert.Fail($"{error}\n{string.Join('\n', page.Problems)}\nThe page shows:\n{shown}");
        }
        Assert.True(page.Problems.IsEmpty, string.Join('\n', page.Problems));
    }

    /// <summary>Runs a test at a route, such as <c>keys?key=a</c>, of the cluster without authentication.</summary>
    internal Task VisitAsync(string route, Func<ConsolePage, Task> test) =>
        VisitAsync(Open.Servers[0].ClientUrl, $"/console/#/{route}", test);

    private async Task LaunchAsync(string chromium)
    {
        // The project file provides the package's location instead of copying the driver to the output.
        Environment.SetEnvironmentVariable(
            "PLAYWRIGHT_DRIVER_SEARCH_PATH", (string?)AppContext.GetData("PlaywrightPackage"));
        Assertions.SetDefaultExpectTimeout((float)ConsoleScenario.Limit.TotalMilliseconds);
        _playwright = await Playwright.CreateAsync();
        _browser = await _playwright.Chromium.LaunchAsync(new()
        {
            ExecutablePath = chromium,
            Args =
            [
                "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
                "--disable-component-update", "--disable-sync", "--host-resolver-rules=MAP *.test 127.0.0.1",
            ],
        });
    }
}

[CollectionDefinition(ConsoleFixture.Name)]
public sealed class ConsoleTestGroup : ICollectionFixture<ConsoleFixture>;
