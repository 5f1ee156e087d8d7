namespace EtcdNet.Conformance.V2;

/// <summary>Runs random requests against a pair of servers while waits and streams are open.</summary>
internal sealed class V2RandomSession(V2ServerPair pair, Random random)
{
    private const int HistoryLength = 1_000;
    private const int DifferencesMax = 10;

    private readonly V2CallGenerator _generator = new(random);
    private long _startIndex;

    public async Task RunAsync(int requests)
    {
        await pair.AlignAsync();
        _startIndex = pair.Index;
        while (pair.Requests < requests && pair.Differences.Count < DifferencesMax)
            await RunRoundAsync();
        await pair.SendAsync(new V2Call("GET", "/v2/keys?recursive=true&sorted=true") { IsSorted = true });
    }

    private async Task RunRoundAsync()
    {
        List<OpenWait> waits = [];
        try
        {
            for (var step = 0; step < 60 && pair.Differences.Count < DifferencesMax; step++)
            {
                if (random.Next(100) < 6)
                {
                    waits.Add(await OpenWaitAsync());
                    continue;
                }

                var call = _generator.Next();
                var reply = await pair.SendAsync(call);
                if (call.Method != "GET" && reply.IsJson)
                    _generator.Observe(reply.Json["node"]);
            }

            foreach (var wait in waits)
                await FinishAsync(wait);
        }
        finally
        {
            foreach (var response in waits.SelectMany(wait => wait.Responses))
                response.Dispose();
        }
    }

    private async Task<OpenWait> OpenWaitAsync()
    {
        var path = random.Next(2) == 0 ? _generator.DirectoryPath() : _generator.CleanPath();
        // No event has the root as its key, so only a recursive wait on the root can finish.
        var recursive = path.Length == 0 || random.Next(3) > 0;
        var stream = random.Next(3) == 0;
        var since = WaitIndex();
        var query = $"wait=true&recursive={recursive}&stream={stream}" + (since > 0 ? $"&waitIndex={since}" : "");
        var call = new V2Call("GET", $"/v2/keys{path}?{query}");
        return new OpenWait(call, path, stream, since, await pair.OpenAsync(call));
    }

    private long WaitIndex()
    {
        var since = random.Next(100) switch
        {
            < 40 => 0,
            < 50 => pair.Index + random.Next(4),
            < 65 => pair.Index - random.Next(30),
            < 75 => pair.Index - random.Next(HistoryLength),
            < 90 => pair.Index - HistoryLength + random.Next(-1, 3),
            _ => 1,
        };
        if (since == 0)
            return 0;
        // The histories may differ in the events that precede the session, until those events are evicted.
        return Math.Max(since, pair.Index - _startIndex > HistoryLength ? 1 : _startIndex + 1);
    }

    /// <summary>Writes the watched key, so that the wait has an event to return, and compares the events.</summary>
    private async Task FinishAsync(OpenWait wait)
    {
        var marker = $"marker-{pair.Requests}-end";
        var key = $"/v2/keys{(wait.Path.Length == 0 ? "/marker" : wait.Path)}";
        while (true)
        {
            var reply = await pair.SendAsync(new V2Call("PUT", key, $"value={marker}"));
            if (reply.ErrorCode != 0)
            {
                // The key is a directory, or one of its ancestors is not. The cause names that node.
                Assert.True(reply.ErrorCode is 102 or 104, reply.Body);
                var obstacle = V2CallGenerator.Escape(reply.Json["cause"]!.GetValue<string>());
                var deleted = await pair.SendAsync(new V2Call("DELETE", $"/v2/keys{obstacle}?recursive=true"));
                Assert.Equal(200, deleted.Status);
            }
            else if (reply.Index >= wait.Since)
            {
                break;
            }
        }

        // A stream that starts in the history delivers only one event, so only the first event is awaited.
        var last = wait.Since > 0 ? "" : marker;
        var replies = await Task.WhenAll(wait.Responses.Select(response =>
            wait.IsStream ? V2Connection.ReadUntilAsync(response, last) : V2Connection.ReadAsync(response)));
        var kind = wait.Since > 0 ? "indexed " : wait.IsStream ? "stream " : "wait ";
        pair.Compare(wait.Call, replies[0], replies[1], kind);
        await pair.SendAsync(new V2Call("DELETE", key));
    }

    private sealed record OpenWait(
        V2Call Call, string Path, bool IsStream, long Since, HttpResponseMessage[] Responses);
}
