using System.Text.Json.Nodes;

namespace EtcdNet.Conformance.V2;

/// <summary>Generates valid and invalid requests to /v2/keys that do not block.</summary>
internal sealed class V2CallGenerator(Random random)
{
    private const int RecentMax = 12;

    private static readonly string[] _directories = ["", "/d", "/d/e", "/de", "/_h", "/d/_h"];
    private static readonly string[] _names = ["a", "ab", "B", "_c"];
    private static readonly string[] _true = ["true", "true", "true", "1", "t", "T", "TRUE", "True"];
    private static readonly string[] _false = ["false", "0", "f", "F", "FALSE", "False"];
    private static readonly string[] _ttls = ["100000", "200000", "0300000", "3000000000"];

    private static readonly string[] _oddPaths =
    [
        "/", "/d/", "/d/a/", "//d", "/d//a", "/d/./a", "/d/../a", "/d/%2e%2e/a", "/d%2Fa", "/d%2F%2Fa", "/..", "/...",
        "/a%20b", "/a+b", "/a%25b", "/a%252Fb", "/a%3Fb", "/a%23b", "/a;b", "/a%5Cb", "/%22%3C%26%3E", "/a%0Ab", "/_",
        "/%C3%A9", "/%EF%BD%9E", "/%F0%9F%98%80", "/1", "/1/a", "/0/members", "/2", "/x/y/z/w", "x",
    ];

    private static readonly string[] _values =
    [
        "1", "2", "3", "", "a+b", "a%20b%2B", "a=b", "%22%5C%2F", "%3C%26%3E", "%00%08%0A%1F%7F", "%C3%A9%E2%80%A8",
        "%F0%9F%98%80", "%7B%22a%22%3A1%7D", new string('v', 700),
    ];

    private static readonly string[] _oddParameters =
    [
        "recursive=yes", "recursive", "dir=", "dir=tRUE", "quorum=2", "stream=no", "stream=true", "wait=x",
        "wait=false", "sorted=maybe", "noValueOnSuccess=x", "prevExist=", "prevExist=x", "refresh=x", "refresh=true",
        "refresh=false", "ttl=", "ttl=x", "ttl=-1", "ttl=1.5", "ttl=%2B5", "ttl=18446744073709551616", "prevIndex=",
        "prevIndex=x", "prevIndex=-1", "prevIndex=0", "prevIndex=18446744073709551615", "waitIndex=x", "waitIndex=1",
        "prevValue=", "prevValue", "value=other", "value", "Value=upper", "%76alue=escaped", "unknown=1", "", "=",
        "value=%zz", "value=%4", "value=a;b", "dir=true", "recursive=true", "quorum=true",
    ];

    private readonly List<(string Path, string Value, long Index)> _recent = [];

    /// <summary>Remembers a written node, so that later comparisons can succeed.</summary>
    public void Observe(JsonNode? node)
    {
        if (node is null || (string?)node["key"] is not { } key || (string?)node["value"] is not { } value)
            return;
        _recent.Add((Escape(key), Uri.EscapeDataString(value), (long)node["modifiedIndex"]!));
        if (_recent.Count > RecentMax)
            _recent.RemoveAt(0);
    }

    /// <summary>Converts a key to a URL path.</summary>
    public static string Escape(string key) => string.Join('/', key.Split('/').Select(Uri.EscapeDataString));

    /// <summary>Returns the clean path of a likely directory or key. The root is the empty string.</summary>
    public string CleanPath() => random.Next(100) switch
    {
        < 15 => Pick(_directories),
        < 96 => $"{Pick(_directories)}/{Pick(_names)}",
        _ => $"{Pick(_directories)}/{Pick(_names)}/{Pick(_names)}",
    };

    /// <summary>Returns the path of a likely directory.</summary>
    public string DirectoryPath() => Pick(_directories);

    public V2Call Next()
    {
        var (path, value, index) = _recent.Count > 0 && Chance(35)
            ? _recent[random.Next(_recent.Count)]
            : (Chance(8) ? Pick(_oddPaths) : CleanPath(), Pick(_values), random.Next(1, 50));
        return random.Next(100) switch
        {
            < 46 => Build("PUT", path, PutParameters(value, index)),
            < 55 => Build("POST", Chance(80) ? DirectoryPath() : path, WriteParameters()),
            < 72 => Build("DELETE", path, DeleteParameters(value, index)),
            < 95 => Read("GET", Chance(30) ? DirectoryPath() : path),
            < 98 => Read("HEAD", path),
            _ => Build(Chance(50) ? "PATCH" : "OPTIONS", path, []),
        };
    }

    private V2Call Read(string method, string path)
    {
        List<string> parameters = [];
        AddFlag(parameters, "recursive", 50);
        AddFlag(parameters, "quorum", 20);
        var isSorted = Chance(50);
        if (isSorted || Chance(10))
            parameters.Add($"sorted={Pick(isSorted ? _true : _false)}");
        // A quorum read ignores wait, so this request does not block.
        if (Chance(2))
            parameters.InsertRange(0, ["wait=true", "quorum=true"]);
        if (Chance(10))
            parameters.Add(Pick(_oddParameters));
        return new V2Call(method, Target(path, parameters)) { IsSorted = isSorted };
    }

    private List<string> WriteParameters()
    {
        List<string> parameters = [];
        if (Chance(90))
            parameters.Add($"value={Pick(_values)}");
        if (Chance(25))
            parameters.Add($"ttl={Pick(_ttls)}");
        AddFlag(parameters, "dir", 8);
        AddFlag(parameters, "noValueOnSuccess", 8);
        return parameters;
    }

    private List<string> PutParameters(string value, long index)
    {
        var parameters = Chance(12) ? RefreshParameters() : WriteParameters();
        if (Chance(25))
            parameters.Add($"prevExist={Pick(Chance(55) ? _true : _false)}");
        AddComparisons(parameters, value, index, 12);
        return parameters;
    }

    private List<string> RefreshParameters()
    {
        List<string> parameters = [$"refresh={Pick(_true)}"];
        if (Chance(88))
            parameters.Add($"ttl={Pick(_ttls)}");
        if (Chance(15))
            parameters.Add($"value={Pick(_values)}");
        AddFlag(parameters, "dir", 10);
        return parameters;
    }

    private List<string> DeleteParameters(string value, long index)
    {
        List<string> parameters = [];
        AddFlag(parameters, "dir", 40);
        AddFlag(parameters, "recursive", 25);
        AddFlag(parameters, "noValueOnSuccess", 5);
        AddComparisons(parameters, value, index, 18);
        return parameters;
    }

    private void AddComparisons(List<string> parameters, string value, long index, int percent)
    {
        if (Chance(percent))
            parameters.Add($"prevValue={(Chance(80) ? value : Pick(_values))}");
        if (Chance(percent))
            parameters.Add($"prevIndex={(Chance(80) ? index : index + 1)}");
    }

    private void AddFlag(List<string> parameters, string name, int percent)
    {
        if (Chance(percent))
            parameters.Add($"{name}={Pick(Chance(85) ? _true : _false)}");
    }

    /// <summary>Distributes the parameters between the query and the body. etcd ignores the body of a DELETE.</summary>
    private V2Call Build(string method, string path, List<string> parameters)
    {
        while (Chance(10))
            parameters.Insert(random.Next(parameters.Count + 1), Pick(_oddParameters));
        if (Chance(1))
            parameters.Add("wait=true");
        if (Chance(method == "DELETE" ? 90 : 25))
            return new V2Call(method, Target(path, parameters));
        var inQuery = Chance(50) ? 0 : random.Next(parameters.Count + 1);
        var contentType = random.Next(100) switch
        {
            < 88 => V2Call.Form,
            < 94 => $"{V2Call.Form}; charset=utf-8",
            < 96 => "Application/X-WWW-Form-URLEncoded",
            < 98 => "text/plain",
            _ => "application/json",
        };
        return new V2Call(method, Target(path, parameters[..inQuery]), Join(parameters[inQuery..]), contentType);
    }

    private static string Target(string path, List<string> query) =>
        query.Count == 0 ? $"/v2/keys{path}" : $"/v2/keys{path}?{Join(query)}";

    private static string Join(List<string> parameters) => string.Join('&', parameters);

    private bool Chance(int percent) => random.Next(100) < percent;

    private string Pick(string[] choices) => choices[random.Next(choices.Length)];
}
