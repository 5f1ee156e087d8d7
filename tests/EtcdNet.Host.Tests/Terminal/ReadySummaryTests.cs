using EtcdNet.Cli.Terminal;

namespace EtcdNet.Host.Tests.Terminal;

/// <summary>Tests the addresses in the server's summary. No server is started.</summary>
public sealed class ReadySummaryTests
{
    [Theory]
    [InlineData("http://127.0.0.1:2379", "http://127.0.0.1:2379/console/", "etcdnet status")]
    [InlineData(
        "http://0.0.0.0:4001", "http://127.0.0.1:4001/console/", "etcdnet status --endpoints http://127.0.0.1:4001")]
    [InlineData("unix://localhost:1", null, "etcdnet status --endpoints unix://localhost:1")]
    public void The_addresses_are_usable(string listen, string? console, string command)
    {
        string text = ReadySummary.Text(
            Starter.Run("--listen-client-urls", listen, "--advertise-client-urls", "http://127.0.0.1:2379").Options);
        Assert.Contains($"  {command}\n", text, StringComparison.Ordinal);
        if (console is null)
            Assert.DoesNotContain("Web console", text, StringComparison.Ordinal);
        else
            Assert.Contains($"  {console}\n", text, StringComparison.Ordinal);
    }

    [Fact]
    public void With_separate_http_urls_the_console_is_shown_there()
    {
        string text = ReadySummary.Text(Starter.Run(
            "--listen-client-urls=http://127.0.0.1:4001", "--advertise-client-urls=http://127.0.0.1:4001",
            "--listen-client-http-urls=http://0.0.0.0:4002").Options);
        Assert.Contains("  http://127.0.0.1:4002/console/\n", text, StringComparison.Ordinal);
        Assert.Contains("--endpoints http://127.0.0.1:4001\n", text, StringComparison.Ordinal);
    }

    [Fact]
    public void A_disabled_console_is_not_shown() => Assert.DoesNotContain(
        "Web console", ReadySummary.Text(Starter.Run("--etcdnet-console=false").Options), StringComparison.Ordinal);
}
