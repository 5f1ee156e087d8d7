using EtcdNet.Configuration.Flags;

namespace EtcdNet.Configuration;

/// <summary>The members named by <c>--initial-cluster</c>, each with its peer URLs.</summary>
public sealed class InitialCluster
{
    private InitialCluster(IReadOnlyDictionary<string, IReadOnlyList<EtcdUrl>> members) => Members = members;

    /// <summary>Peer URLs (sorted) by name of the member.</summary>
    public IReadOnlyDictionary<string, IReadOnlyList<EtcdUrl>> Members { get; }

    /// <summary>Returns a cluster of one member.</summary>
    public static InitialCluster Of(string name, IReadOnlyList<EtcdUrl> urls) =>
        new(new Dictionary<string, IReadOnlyList<EtcdUrl>> { [name] = urls });

    /// <summary>Parses <c>name=URL,…</c>. A name may be repeated to give it several URLs.</summary>
    /// <exception cref="ConfigurationException">An entry is invalid.</exception>
    public static InitialCluster Parse(string text)
    {
        if (EtcdUrl.FindUser(text.Split(',').Select(static part => part.Split('=', 2)[^1])) is { } user)
            throw Error(user);
        var urls = new SortedDictionary<string, List<string>>(StringComparer.Ordinal);
        foreach (var part in text.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries))
        {
            var equals = part.IndexOf('=');
            if (equals < 0) throw Error($"expected NAME=URL, but found \"{Redactor.OfValue(part)}\"");
            var name = part[..equals];
            var url = part[(equals + 1)..].Trim();
            if (url.Length == 0) throw Error($"empty URL given for \"{name}\"");
            if (!urls.TryGetValue(name, out var list)) urls[name] = list = [];
            list.Add(url);
        }
        var members = new SortedDictionary<string, IReadOnlyList<EtcdUrl>>(StringComparer.Ordinal);
        foreach (var (name, list) in urls)
        {
            if (EtcdUrl.TryParseAll(list, out var parsed) is { } error) throw Error(error);
            members[name] = parsed;
        }
        return new InitialCluster(members);

        static ConfigurationException Error(string message) => new($"error setting up initial cluster: {message}");
    }

    /// <summary>
    /// Checks that the member is listed and that no URL is duplicated. This matters only on the first start, because a
    /// member with data ignores <c>--initial-cluster</c>.
    /// </summary>
    /// <exception cref="ConfigurationException">A check failed. The message is etcd's.</exception>
    public void VerifyMembers(string name)
    {
        if (!Members.ContainsKey(name))
            throw Fatal($"couldn't find local name \"{name}\" in the initial cluster configuration");
        var all = Members.Values.SelectMany(urls => urls).Select(url => url.Text).ToArray();
        if (all.Distinct(StringComparer.Ordinal).Count() != all.Length)
            throw Fatal($"initial cluster {this} has duplicate url");
    }

    /// <summary>
    /// Runs <see cref="VerifyMembers"/>, and checks that the advertised URLs can match the member's listed URLs. Host
    /// names are not resolved, so the check works offline.
    /// </summary>
    /// <exception cref="ConfigurationException">A check failed. The message is etcd's.</exception>
    public void VerifyBootstrap(string name, IReadOnlyList<EtcdUrl> advertised)
    {
        VerifyMembers(name);
        if (!PeerUrlComparison.MayBeSame(advertised, Members[name]))
            throw Fatal(Difference(name, Members[name], advertised));
    }

    /// <summary>Like <see cref="VerifyBootstrap"/>, but resolves host names.</summary>
    /// <exception cref="ConfigurationException">A check failed. The message is etcd's.</exception>
    internal async Task VerifyBootstrapAsync(string name, IReadOnlyList<EtcdUrl> advertised, PeerUrlComparison comparison, CancellationToken cancellation)
    {
        VerifyMembers(name);
        if (!await comparison.AreSameAsync(advertised, Members[name], cancellation).ConfigureAwait(false))
            throw Fatal(Difference(name, Members[name], advertised) + comparison.Findings);
    }

    /// <inheritdoc/>
    public override string ToString() =>
        string.Join(',', Members.SelectMany(member => member.Value.Select(url => $"{member.Key}={url}")));

    private static string Difference(string name, IReadOnlyList<EtcdUrl> own, IReadOnlyList<EtcdUrl> advertised)
    {
        var untold = own.Except(advertised).Select(url => $"{name}={url}").ToArray();
        return untold.Length > 0
            ? $"--initial-cluster has {string.Join(',', untold)} but missing from --initial-advertise-peer-urls={string.Join(',', advertised)}"
            : $"--initial-advertise-peer-urls has {string.Join(',', advertised.Except(own))} but missing from --initial-cluster={string.Join(',', own.Select(url => $"{name}={url}"))}";
    }

    private static ConfigurationException Fatal(string message) => new(message) { LogMessage = "discovery failed", IsFatal = true };
}
