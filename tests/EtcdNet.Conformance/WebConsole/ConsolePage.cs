using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Deque.AxeCore.Commons;
using EtcdNet.Testing.Processes;
using Microsoft.Playwright;

namespace EtcdNet.Conformance.WebConsole;

/// <summary>A browser page that shows the console. It finds elements by their role and name, as a user would.</summary>
internal sealed class ConsolePage
{
    private static readonly string s_axe = new BundledAxeScriptProvider().GetScript();

    private TaskCompletionSource<IDialog>? _question;

    private ConsolePage(IPage page) => Page = page;

    public IPage Page { get; }

    /// <summary>Script errors, policy violations, browser dialogs and requests to other origins.</summary>
    public ConcurrentQueue<string> Problems { get; } = new();

    public ILocator Dialog => Page.GetByRole(AriaRole.Dialog);

    /// <summary>Runs commands that a page shows, as printed.</summary>
    public static Task<CommandResult> RunAsync(string script) => Command.RunAsync("bash",
    [
        "-ec", $"export ETCDCTL_DIAL_TIMEOUT=10s; etcdnet() {{ \"$0\" \"$@\"; }}\n{script}",
        ServerTarget.EtcdNet.Binary,
    ]);

    public static async Task<ConsolePage> CreateAsync(IBrowserContext context, Uri origin)
    {
        context.SetDefaultTimeout((float)ConsoleScenario.Limit.TotalMilliseconds);
        await context.AddInitScriptAsync("""
            addEventListener('securitypolicyviolation',
              event => console.error(`CSP violation: ${event.violatedDirective} ${event.blockedURI}`));
            window.shownToasts = [];
            new MutationObserver(records => {
              for (const node of records.flatMap(record => [...record.addedNodes])) {
                if (node.classList?.contains('toast') && node.checkVisibility()) shownToasts.push(node.textContent);
              }
            }).observe(document, { childList: true, subtree: true });
            """);
        var console = new ConsolePage(await context.NewPageAsync());
        ConcurrentQueue<string> problems = console.Problems;
        console.Page.PageError += (_, error) => problems.Enqueue($"page error: {error}");
        console.Page.Dialog += (_, dialog) =>
        {
            if (console._question?.TrySetResult(dialog) == true)
                return;
            problems.Enqueue($"dialog: {dialog.Message}");
            _ = dialog.DismissAsync();
        };
        console.Page.Console += (_, message) =>
        {
            // The browser logs each API call that fails, which the tests cause on purpose.
            if (message.Type == "error" && !message.Location.Contains("/console/api/", StringComparison.Ordinal))
                problems.Enqueue($"{message.Location}: {message.Text}");
        };
        context.Request += (_, request) =>
        {
            if (!request.Url.StartsWith(origin.AbsoluteUri, StringComparison.Ordinal))
                problems.Enqueue($"request to another origin: {request.Url}");
        };
        return console;
    }

    public ILocator Find(AriaRole role, string name) => Page.GetByRole(role, new() { Name = name, Exact = true });

    /// <summary>Finds the rows of a table that contain a text.</summary>
    public ILocator Rows(string table, string text = "") =>
        Find(AriaRole.Table, table).Locator("tbody tr").Filter(new() { HasText = text });

    /// <summary>Clicks a button, in the dialog if one is open.</summary>
    public async Task ClickAsync(string button) =>
        await (await Dialog.CountAsync() > 0 ? Dialog : Page.Locator("#app"))
            .GetByRole(AriaRole.Button, new() { Name = button, Exact = true }).ClickAsync();

    /// <summary>Runs an action at which the browser must ask a question, and answers it.</summary>
    public async Task AnswerAsync(Func<Task> action, bool yes)
    {
        _question = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Task acting = action();
        IDialog question = await _question.Task.WaitAsync(ConsoleScenario.Limit);
        await (yes ? question.AcceptAsync() : question.DismissAsync());
        await acting;
    }

    /// <summary>Waits until a text is visible.</summary>
    public Task SeeAsync(string text) => Page.GetByText(text).Filter(new() { Visible = true }).First.WaitForAsync();

    /// <summary>Waits until a toast has been shown. Toasts are recorded, because they disappear on a timer.</summary>
    public Task SeeToastAsync(string text) => Deadline.UntilAsync(
        () => Page.EvaluateAsync<bool>("text => shownToasts.includes(text)", text), ConsoleScenario.Limit, text);

    /// <summary>Opens a view from the main navigation.</summary>
    public async Task NavigateAsync(string view)
    {
        await Find(AriaRole.Navigation, "Main").GetByRole(AriaRole.Link, new() { Name = view }).ClickAsync();
        await Page.GetByRole(AriaRole.Heading, new() { Name = view, Level = 1 }).WaitForAsync();
    }

    /// <summary>Goes to a route, such as <c>keys?key=a</c>, without loading the page again.</summary>
    public Task GoAsync(string route) => Page.EvaluateAsync("route => { location.hash = `#/${route}`; }", route);

    public async Task SignInAsync(string user, string password = ConsoleScenario.Password)
    {
        await Find(AriaRole.Textbox, "User name").FillAsync(user);
        await Page.GetByLabel("Password").FillAsync(password);
        await ClickAsync("Sign in");
    }

    /// <summary>Continues the session with a token that the member rejects.</summary>
    public Task ExpireSessionAsync() => Page.EvaluateAsync("sessionStorage.setItem('etcdnet.token', 'expired')");

    public async Task StartWatchAsync(string prefix)
    {
        await Find(AriaRole.Textbox, "Prefix to watch").FillAsync(prefix);
        await ClickAsync("Start watch");
    }

    /// <summary>Checks the page with axe in the light and the dark theme, and saves screenshots on request.</summary>
    public async Task AssertAccessibleAsync([CallerMemberName] string test = "", [CallerLineNumber] int line = 0)
    {
        if (!await Page.EvaluateAsync<bool>("'axe' in window"))
            await Page.EvaluateAsync($"() => {{ {s_axe}\n}}");
        foreach (ColorScheme scheme in (ColorScheme[])[ColorScheme.Dark, ColorScheme.Light])
        {
            await Page.EmulateMediaAsync(new() { ColorScheme = scheme });
            if (Environment.GetEnvironmentVariable("ETCDNET_SCREENSHOTS") is { Length: > 0 } folder)
                await Page.ScreenshotAsync(new() { Path = Path.Combine(folder, $"{test}-{line}-{scheme}.png") });
            // Only the colors differ between the themes, so the other rules run once.
            string violations = await Page.EvaluateAsync<string>("""
                async isDark => {
                  const rules = isDark ? { runOnly: ['color-contrast', 'link-in-text-block'] } : {};
                  const { violations } = await axe.run({ ...rules, resultTypes: ['violations'] });
                  return violations.filter(({ impact }) => impact === 'serious' || impact === 'critical')
                    .flatMap(({ id, nodes }) => nodes.map(node => `${id}: ${node.html} ${node.failureSummary}`))
                    .join('\n');
                }
                """, scheme == ColorScheme.Dark);
            Assert.True(violations.Length == 0, $"{Page.Url} in the {scheme} theme:\n{violations}");
        }
    }
}
