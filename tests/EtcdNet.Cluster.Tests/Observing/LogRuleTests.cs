using System.Globalization;
using System.Text.Json;
using System.Text.RegularExpressions;
using EtcdNet.Testing.Clusters;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Cluster.Tests.Observing;

/// <summary>
/// Checks the rules that keep logs searchable on every line that three members write during startup, failover and
/// shutdown.
/// </summary>
public sealed partial class LogRuleTests
{
    private static readonly string[] s_severe = ["warn", "error", "fatal"];

    /// <summary>Warnings that are expected on a slow test machine.</summary>
    private static readonly string[] s_slowness =
    [
        "apply request took too long", "member lacks CPU time", "raft loop stalled", "request stats",
        "omitted log lines about slow requests", "timed out waiting for the ready notification",
    ];

    /// <summary>The only field names allowed for member IDs.</summary>
    private static readonly string[] s_memberFields = ["local-member-id", "remote-peer-id", "leader-member-id", "previous-leader-member-id"];

    [Fact]
    public async Task Lines_can_be_searched_and_a_normal_start_has_no_warnings()
    {
        await using ProcessCluster cluster = await ProcessCluster.StartAsync(new());
        var ids = new Dictionary<ulong, string[]>();
        foreach (ClusterMember member in cluster.Members)
        {
            var header = (await member.StatusAsync())!.Header;
            ids[header.MemberId] = s_memberFields;
            ids[header.ClusterId] = ["cluster-id"];
        }
        Assert.Equal(4, ids.Count);
        // Assert.Equal would truncate the lines before their message.
        string warnings = string.Join('\n', cluster.Members.SelectMany(static member => Lines(member.Server.Log)).Where(IsAlarming).Select(static line => line.GetRawText()));
        Assert.True(warnings.Length == 0, warnings);

        ClusterMember leader = await cluster.LeaderAsync();
        await leader.Server.KillAsync();
        await cluster.LeaderAsync();
        await leader.Server.StartAsync();
        await cluster.HealthyAsync();
        foreach (ClusterMember member in cluster.Members)
        {
            Assert.Equal(0, await member.Server.TerminateAsync());
            string[] texts = [.. Lines(member.Server.LogSinceStart).Select(Text)];
            Assert.Equal("closed etcd server", texts[^1]);
            Assert.Single(texts, "closing etcd server");
        }
        JsonElement[] all = [.. cluster.Members.SelectMany(static member => Lines(member.Server.Log))];
        Assert.Contains(all, static line => Text(line).StartsWith("lost leader ", StringComparison.Ordinal));
        Assert.Equal("", string.Join('\n', all.SelectMany(line => Faults(line, ids).Select(fault => $"{fault}: {line.GetRawText()}"))));
    }

    private static IEnumerable<JsonElement> Lines(string log) =>
        log.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(static line => JsonElement.Parse(line));

    private static string Text(JsonElement line) => line.GetProperty("msg").GetString()!;

    private static bool IsAlarming(JsonElement line) =>
        s_severe.Contains(line.GetProperty("level").GetString()) && !s_slowness.Any(text => Text(line).StartsWith(text, StringComparison.Ordinal));

    private static IEnumerable<string> Faults(JsonElement line, Dictionary<ulong, string[]> ids)
    {
        if (ids.Keys.Any(id => line.GetRawText().Contains(id.ToString(CultureInfo.InvariantCulture), StringComparison.Ordinal)))
            yield return "an id is decimal";
        if (Nothing().IsMatch(Text(line)))
            yield return "nothing happened";
        foreach (JsonProperty field in line.EnumerateObject())
        {
            string value = field.Value.ToString();
            if (field.Name != "stacktrace" && (value.Contains('\n', StringComparison.Ordinal) || field.Value.GetRawText().Contains("\\n", StringComparison.Ordinal)))
                yield return $"{field.Name} has a line break";
            if (field.Name.EndsWith("-id", StringComparison.Ordinal) && !Hex().IsMatch(value))
                yield return $"{field.Name} is no id in hex";
            if (ulong.TryParse(value, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong id) && ids.TryGetValue(id, out string[]? names) && !names.Contains(field.Name))
                yield return $"{field.Name} is another name for {string.Join(" or ", names)}";
        }
    }

    [GeneratedRegex("^[1-9a-f][0-9a-f]{0,15}$")]
    private static partial Regex Hex();

    /// <summary>Matches messages that report a no-op: zero bytes truncated, or an unchanged leader.</summary>
    [GeneratedRegex(@"\b0 bytes|leader (?:from )?(?:0\b|(\w+) to \1\b)")]
    private static partial Regex Nothing();
}
