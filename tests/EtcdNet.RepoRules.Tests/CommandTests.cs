using EtcdNet.Testing.Processes;

namespace EtcdNet.RepoRules.Tests;

/// <summary>Checks that a stuck program fails its own test instead of blocking the whole job.</summary>
public sealed class CommandTests
{
    [Fact]
    public async Task A_timeout_ends_the_descendants_and_reports_their_errors()
    {
        await using var shell = Command.Start(
            "sh", ["-c", "(echo stuck >&2; echo started; exec tail -f /dev/null) & wait"]);
        Assert.Equal("started", await shell.ReadLineAsync(TimeSpan.FromMinutes(1)));

        var error = await Assert.ThrowsAsync<TimeoutException>(() => shell.FinishAsync(TimeSpan.Zero));

        Assert.EndsWith("end of stderr: stuck\n", error.Message, StringComparison.Ordinal);
    }
}
