using System.Diagnostics;
using System.Text.Json;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Observing;

/// <summary>Neither an overload nor one client can fill the log.</summary>
public sealed class LogFloodTests
{
    private const int Rounds = 200;

    [Fact]
    public async Task Repeated_lines_are_sampled_but_metrics_and_the_audit_log_miss_nothing()
    {
        long started = Stopwatch.GetTimestamp();
        await using var server = await ServerProcess.StartAsync(
            ServerTarget.EtcdNet, null, "--warning-apply-duration=1ns", "--warning-unary-request-duration=1ns",
            "--bcrypt-cost=4");
        using var client = new EtcdClient(server.ClientUrl);
        using var http = new HttpClient { BaseAddress = server.ClientUrl };
        await Parallel.ForAsync(0, Rounds, async (round, cancellation) =>
        {
            await client.PutAsync("key", "value");
            await client.RangeAsync("key");
            await http.GetStringAsync("/livez?exclude=unknown", cancellation);
            await PostAsync("role/add", $$"""{"name":"role-{{round}}"}""");
        });
        await PostAsync("user/add", """{"name":"root","password":"secret"}""");
        await PostAsync("user/grant", """{"user":"root","role":"root"}""");
        await PostAsync("enable", "{}");
        await Parallel.ForAsync(0, Rounds, async (round, _) =>
            await PostAsync("authenticate", $$"""{"name":"user-{{round}}","password":"wrong"}"""));

        await Deadline.UntilAsync(
            async () => (await http.GetStringAsync("/metrics")).Contains(
                $"\netcdnet_slow_reads_total {Rounds}\n", StringComparison.Ordinal),
            TimeSpan.FromMinutes(1));
        await Deadline.UntilAsync(
            () => Task.FromResult(Messages().Count(static text => text == "audit") >= Rounds + 3
                && Count("invalid authentication") > 0 && Reported("request stats") >= 2 * Rounds),
            TimeSpan.FromMinutes(2));
        // A slow machine spreads the requests over more windows.
        int windows = 1 + (int)(Stopwatch.GetElapsedTime(started).TotalSeconds / 10);
        int limit = windows * 20;
        foreach (string text in (string[])["trace[", "request stats", "some health checks", "invalid authentication"])
            Assert.InRange(Count(text), 1, limit);
        // Reads, writes and batches of writes share this message.
        Assert.InRange(Count("apply request took too long"), 1, 3 * limit);

        async Task PostAsync(string path, string json)
        {
            using var body = new StringContent(json);
            (await http.PostAsync("/v3/auth/" + path, body)).Dispose();
        }

        IEnumerable<JsonElement> Lines() => server.Log.Split('\n')
            .Where(static line => line.StartsWith('{') && line.TrimEnd().EndsWith('}'))
            .Select(static line => JsonElement.Parse(line));

        IEnumerable<string> Messages() => Lines().Select(static line => line.GetProperty("msg").GetString()!);

        int Count(string text) => Messages().Count(message => message.StartsWith(text, StringComparison.Ordinal));

        // The lines of a kind that were written or that a later line says were omitted.
        long Reported(string kind) => Count(kind) + Lines()
            .Where(line => line.GetProperty("msg").ValueEquals(kind)
                || (line.TryGetProperty("kind", out JsonElement own) && own.ValueEquals(kind)))
            .Sum(static line => line.TryGetProperty("omitted", out JsonElement count) ? count.GetInt64() : 0);
    }
}
