using EtcdNet.Conformance.Diagnostics;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace EtcdNet.Conformance.WebConsole;

/// <summary>Keeps the console open while members fail.</summary>
[Collection(ConsoleFixture.Name)]
public sealed class FailoverTests(ConsoleFixture console) : IAsyncLifetime
{
    private ConsoleScenario Cluster => console.Open;

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync() => await Task.WhenAll(Cluster.RestoreAsync(), console.Secured.RestoreAsync());

    [Fact]
    public async Task A_replica_shows_its_role_and_says_when_it_is_cut_off()
    {
        await using var cluster = await ProcessCluster.CreateAsync(new() { Target = ServerTarget.EtcdNet });
        await cluster.StartWithReplicaAsync();
        await console.VisitAsync(cluster.Members[1].Server.ClientUrl, "/console/#/overview", async page =>
        {
            await page.SeeAsync("m1 (replica)");
            await Expect(page.Rows("Members", "replica")).ToContainTextAsync("m1");
            await Expect(page.Find(AriaRole.Group, "Members up")).ToContainTextAsync("1 of 1 replica up");
            await cluster.Members[0].StopAsync();
            await page.SeeAsync("this replica is cut off from the voters");

            // Without its member, the page claims nothing about the cluster, and links to the other members.
            await cluster.Members[1].Server.KillAsync();
            await Expect(page.Find(AriaRole.Group, "Members up")).ToContainTextAsync("Unknown");
            await Expect(page.Page.GetByRole(AriaRole.Alert).GetByRole(AriaRole.Link))
                .ToHaveAttributeAsync("href", $"{cluster.Members[0].Server.ClientUrl}console/");
        });
    }

    [Fact]
    public async Task The_console_follows_the_loss_of_the_leader_and_of_the_quorum()
    {
        ServerProcess leader = (await Cluster.Servers.LeaderAsync()).Server;
        ServerProcess[] followers = [.. Cluster.Servers.Where(member => member != leader)];
        await console.VisitAsync(leader.ClientUrl, "/console/#/keys", onLeader =>
            console.VisitAsync(followers[0].ClientUrl, "/console/#/keys", async onFollower =>
            {
                foreach (ConsolePage page in (ConsolePage[])[onLeader, onFollower])
                {
                    await page.StartWatchAsync("/failover/");
                    await page.SeeAsync("Watching");
                }
                await Cluster.PutAsync("/failover/before", "1");
                await AssertEventsAsync(onLeader, "/failover/before");

                await leader.KillAsync();
                await onLeader.SeeAsync("Reconnecting");
                await Cluster.Servers.LeaderAsync();
                await Cluster.PutAsync("/failover/during", "2");
                await AssertEventsAsync(onFollower, "/failover/during", "/failover/before");
                await VisitOtherViewsAsync(onFollower);
                await onFollower.NavigateAsync("Overview");
                // A slow member is briefly unreachable too, and an assertion on one row fails at once if two match.
                ILocator killed = onFollower.Rows("Members", "unreachable").Filter(new() { HasText = leader.Name });
                await Expect(killed).ToContainTextAsync(leader.PeerUrl);
                await Expect(onFollower.Find(AriaRole.Group, "Members up")).ToContainTextAsync("2 of 3");
                await onLeader.SeeAsync("Disconnected");

                // A follower notices at once that its leader has exited, but a leader waits for the election timeout.
                await Cluster.Servers.LeadAsync(Cluster.Servers.Members.Single(one => one.Server == followers[1]));
                await followers[1].KillAsync();
                await Expect(onFollower.Find(AriaRole.Listitem, "quorum: error")).ToBeVisibleAsync();
                await onFollower.SeeAsync("this member cannot reach a majority");
                await onFollower.AssertAccessibleAsync();
                await onFollower.NavigateAsync("Keys");
                await onFollower.SeeAsync("This request needs a leader");

                // Both pages recover without a reload, and the watch delivers what it missed exactly once.
                await Cluster.RestoreAsync();
                await Expect(onFollower.Find(AriaRole.Treeitem, "/")).ToBeVisibleAsync();
                await Cluster.PutAsync("/failover/after", "3");
                await AssertEventsAsync(onLeader, "/failover/after", "/failover/during", "/failover/before");
            }));
    }

    [Fact]
    public async Task A_session_survives_the_loss_of_the_leader()
    {
        ConsoleScenario cluster = console.Secured;
        ServerProcess leader = (await cluster.Servers.LeaderAsync()).Server;
        // This is never the last member, whose tokens expire after one second.
        ServerProcess follower = cluster.Servers.First(member => member != leader);
        await console.VisitAsync(follower.ClientUrl, "/console/#/keys", async page =>
        {
            await page.SignInAsync("root");
            await page.StartWatchAsync("/session/");
            await page.SeeAsync("Watching");

            await leader.KillAsync();
            await cluster.Servers.LeaderAsync();
            await cluster.PutAsync("/session/key", "written after the election");
            await page.Rows("Events").GetByRole(AriaRole.Link).First.ClickAsync();
            await Expect(page.Find(AriaRole.Region, "Value")).ToHaveTextAsync("written after the election");
        });
    }

    [Fact]
    public async Task The_login_page_reports_a_lost_quorum_until_it_returns()
    {
        ConsoleScenario cluster = console.Secured;
        Uri member = cluster.Servers[0].ClientUrl;
        await Task.WhenAll(cluster.Servers.Skip(1).Select(static other => other.KillAsync()));
        await console.VisitAsync(member, "/console/", async page =>
        {
            await page.SeeAsync("No quorum.");
            string command = await page.Page.GetByText("etcdnet doctor").InnerTextAsync();
            await Deadline.UntilAsync(
                async () => (await ConsolePage.RunAsync(command)).Output
                    .Contains("Start the stopped members", StringComparison.Ordinal),
                ConsoleScenario.Limit, "the doctor's advice");
            await page.AssertAccessibleAsync();
            await cluster.RestoreAsync();
            await Expect(page.Page.GetByRole(AriaRole.Alert)).ToHaveCountAsync(0);
        });
    }

    private static async Task VisitOtherViewsAsync(ConsolePage page)
    {
        await page.NavigateAsync("Usage");
        await Expect(page.Rows("Prefixes", "/vault/")).ToBeVisibleAsync();
        await page.NavigateAsync("Leases");
        await Expect(page.Rows("Leases", "000000000001ea5e").GetByRole(AriaRole.Timer)).ToBeVisibleAsync();
        await page.NavigateAsync("Clients");
        await Expect(page.Rows("Clients", "Anonymous").First).ToBeVisibleAsync();
        await page.NavigateAsync("Users and roles");
        await Expect(page.Rows("Users", "root").First).ToBeVisibleAsync();
        await page.NavigateAsync("Backups");
        await page.SeeAsync("Every 1h");
    }

    // A retried Put may be applied twice, so the number of events comes from the version of each key.
    private async Task AssertEventsAsync(ConsolePage page, params string[] keys)
    {
        List<string> expected = [];
        foreach (string key in keys)
            expected.AddRange(Enumerable.Repeat(key, (int)(await Cluster.GetAsync(key))!.Version));
        await Expect(page.Rows("Events").GetByRole(AriaRole.Link)).ToHaveTextAsync(expected);
    }
}
