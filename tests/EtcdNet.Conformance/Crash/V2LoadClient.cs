using System.Net;
using System.Net.Sockets;
using System.Text.Json.Nodes;

namespace EtcdNet.Conformance.Crash;

/// <summary>
/// Writes v2 keys sequentially across kill rounds. Each write is conditional on the key's previous index, so a later
/// write cannot hide a lost one.
/// </summary>
internal sealed class V2LoadClient(Uri server)
{
    private const int Keys = 64;
    private readonly Dictionary<string, (string Value, long Index)> _stored = [];
    private long _sequence;

    /// <summary>The number of acknowledged writes in all rounds.</summary>
    public int Acknowledged { get; private set; }

    private string Key => $"/k{_sequence % Keys}";

    /// <summary>Writes until the server stops. The outcome of the last write is unknown.</summary>
    public async Task RunAsync()
    {
        using var http = new HttpClient { BaseAddress = server };
        try
        {
            while (true)
            {
                _sequence++;
                string condition = _stored.TryGetValue(Key, out var old) ? $"prevIndex={old.Index}" : "prevExist=false";
                var url = new Uri($"/v2/keys{Key}?value={_sequence}&{condition}", UriKind.Relative);
                using HttpResponseMessage response = await http.PutAsync(url, null);
                if (response.StatusCode >= HttpStatusCode.InternalServerError)
                    return;
                string body = await response.Content.ReadAsStringAsync();
                Assert.True(response.IsSuccessStatusCode, $"{url}: {body}");
                _stored[Key] = ($"{_sequence}", (long)JsonNode.Parse(body)!["node"]!["modifiedIndex"]!);
                Acknowledged++;
            }
        }
        catch (Exception e) when (e is HttpRequestException or IOException or SocketException)
        {
            // The server was killed before it responded.
        }
    }

    /// <summary>Asserts that the restarted server has every acknowledged write at its index.</summary>
    public async Task CheckAsync()
    {
        using var http = new HttpClient { BaseAddress = server };
        JsonNode root = JsonNode.Parse(await http.GetStringAsync(new Uri("/v2/keys/?quorum=true", UriKind.Relative)))!;
        var found = new Dictionary<string, (string Value, long Index)>();
        foreach (JsonNode? node in root["node"]!["nodes"]?.AsArray() ?? new JsonArray())
            found[(string)node!["key"]!] = ((string)node["value"]!, (long)node["modifiedIndex"]!);
        if (found.TryGetValue(Key, out var last) && last.Value == $"{_sequence}")
            _stored[Key] = last;
        Assert.Equal(_stored, found);
    }
}
