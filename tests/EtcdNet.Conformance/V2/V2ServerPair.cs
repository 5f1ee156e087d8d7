using System.Text.Json.Nodes;

namespace EtcdNet.Conformance.V2;

/// <summary>Sends each request to etcd and to the server under test, and records how the responses differ.</summary>
internal sealed class V2ServerPair(V2Connection oracle, V2Connection subject, Action<string> report)
{
    /// <summary>The number of compared requests.</summary>
    public int Requests { get; private set; }

    /// <summary>etcd's latest index.</summary>
    public long Index { get; private set; }

    public List<string> Differences { get; } = [];

    /// <summary>How often etcd returned each status, action and error code.</summary>
    public SortedDictionary<string, int> Coverage { get; } = new(StringComparer.Ordinal);

    /// <summary>
    /// Removes any offset between the starting indexes by writing to the server that lags. Later indexes, including
    /// the names of in-order keys, can then be compared exactly.
    /// </summary>
    public async Task AlignAsync()
    {
        const string Key = "/v2/keys/_align";
        var expected = (await oracle.PutAsync(Key, "value=1")).Index;
        var actual = (await subject.PutAsync(Key, "value=1")).Index;
        Assert.InRange(actual - expected, -100, 100);
        for (var index = expected; index < actual; index++)
            await oracle.PutAsync(Key, "value=1");
        for (var index = actual; index < expected; index++)
            await subject.PutAsync(Key, "value=1");
        await SendAsync(new V2Call("DELETE", Key));
    }

    /// <summary>Compares the responses to a request and returns etcd's.</summary>
    public async Task<V2Reply> SendAsync(V2Call call)
    {
        Requests++;
        var replies = await Task.WhenAll(oracle.SendAsync(call), subject.SendAsync(call));
        Compare(call, replies[0], replies[1], "");
        return replies[0];
    }

    /// <summary>Starts a wait on both servers. The caller disposes the responses. etcd's comes first.</summary>
    public Task<HttpResponseMessage[]> OpenAsync(V2Call call)
    {
        Requests++;
        return Task.WhenAll(oracle.OpenAsync(call), subject.OpenAsync(call));
    }

    /// <summary>Compares two responses and counts their actions under the given prefix.</summary>
    public void Compare(V2Call call, V2Reply expected, V2Reply actual, string prefix)
    {
        Index = Math.Max(Index, expected.Index);
        Count($"status {expected.Status}");
        foreach (var line in (expected.IsJson ? expected.Body : "").Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            var json = JsonNode.Parse(line)!;
            Count(json["errorCode"] is { } code ? $"error {code}" : $"{prefix}{(string?)json["action"]}");
        }

        // etcd's response does not show that a write was a refresh.
        if (call.Method == "PUT" && expected.Status == 200
            && call.ToString().Contains("refresh=true", StringComparison.Ordinal))
        {
            Count("refresh");
        }

        var left = V2Normalizer.Format(expected, call.IsSorted);
        var right = V2Normalizer.Format(actual, call.IsSorted);
        if (left == right)
            return;
        Differences.Add($"request {Requests}: {call}\n  expected: {left}\n  actual:   {right}");
        report(Differences[^1]);
    }

    private void Count(string outcome) => Coverage[outcome] = Coverage.GetValueOrDefault(outcome) + 1;
}
