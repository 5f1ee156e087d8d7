using EtcdNet.Testing.Processes;
using Xunit.Sdk;

namespace EtcdNet.Conformance.WebConsole;

/// <summary>Checks that the problems that <see cref="ConsolePage"/> collects fail a browser test.</summary>
[Collection(ConsoleFixture.Name)]
public sealed class PageGuardTests(ConsoleFixture console)
{
    [Fact]
    public async Task A_policy_violation_a_dialog_a_script_error_and_another_origin_are_reported()
    {
        TrueException failure = await Assert.ThrowsAsync<TrueException>(() => console.VisitAsync("keys", async page =>
        {
            await page.Page.EvaluateAsync("""
                () => {
                  document.head.append(Object.assign(document.createElement('style'), { textContent: 'p {}' }));
                  setTimeout(() => { throw new Error('deliberate'); });
                  alert('deliberate');
                }
                """);
            await UntilReportedAsync(page, "CSP violation: style-src");
            await UntilReportedAsync(page, "dialog: deliberate");
            await UntilReportedAsync(page, "page error:");
            await page.Page.GotoAsync(new Uri(console.Secured.Servers[0].ClientUrl, "/console/").AbsoluteUri);
            await UntilReportedAsync(page, "request to another origin:");
        }));

        Assert.Contains("CSP violation: style-src", failure.Message, StringComparison.Ordinal);
    }

    private static Task UntilReportedAsync(ConsolePage page, string text) => Deadline.UntilAsync(
        () => Task.FromResult(page.Problems.Any(problem => problem.Contains(text, StringComparison.Ordinal))),
        ConsoleScenario.Limit, text);
}
