using System.Text.RegularExpressions;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Files;
using EtcdNet.Configuration.Flags;
using Serilog.Core;

namespace EtcdNet.Cli.Setup;

/// <summary>A member's configuration file. Changes edit its text, to keep added settings and comments.</summary>
internal sealed class MemberConfiguration
{
    /// <summary>The name of the file in a member's folder.</summary>
    public const string FileName = "etcdnet.yml";

    private const string ClientKey = "advertise-client-urls", PeerKey = "initial-advertise-peer-urls";
    private const string JoinKey = "etcdnet-join";

    private static readonly string[] s_listeners =
        ["listen-client-urls", "listen-client-http-urls", "listen-peer-urls", "listen-metrics-urls"];

    private readonly FlagValues _values = new();
    private readonly string _path;

    /// <exception cref="ConfigurationException">The text is not a valid configuration.</exception>
    public MemberConfiguration(string text, string path)
    {
        (Text, _path) = (text.TrimEnd(), path);
        ConfigurationFile.Parse(text, path, _values, Logger.None);
    }

    /// <summary>The content of the file.</summary>
    public string Text { get; }

    /// <summary>The first advertised client URL, if the file has one.</summary>
    public EtcdUrl? ClientUrl => UrlsOf(ClientKey) is [var first, ..] ? first : null;

    /// <summary>The advertised peer URLs, separated by commas.</summary>
    public string PeerUrls => string.Join(',', UrlsOf(PeerKey));

    /// <summary>The value of initial-cluster.</summary>
    public string InitialCluster => _values.Text("initial-cluster");

    /// <summary>Whether the member adds and replaces itself.</summary>
    public bool HasJoin => _values.Text(JoinKey).Length > 0;

    /// <summary>The member's name.</summary>
    public string Name => _values.Text("name");

    /// <summary>The value of etcdnet-role.</summary>
    public string Role => _values.Text("etcdnet-role").Trim().ToLowerInvariant() is [_, ..] role ? role : "member";

    /// <summary>Whether the role is replica.</summary>
    public bool IsReplica => Role == "replica";

    /// <summary>The value of max-learners.</summary>
    public long MaxLearners => _values.Integer("max-learners");

    private MemberAddress Address => UrlsOf(PeerKey) is [var first, ..]
        ? new MemberAddress(Name, [first.Host.Trim('[', ']')])
        : throw new ConfigurationException($"{_path} does not set {PeerKey}");

    /// <summary>Returns the same settings with another name or host.</summary>
    public MemberConfiguration For(MemberAddress member)
    {
        MemberAddress old = Address;
        // References to this member's URLs stay valid if the result is for another member.
        var result = member.Name == Name ? new(ReplaceUrls(Text, member), _path) : Renamed(member.Name);
        foreach (string key in ((string[])[ClientKey, PeerKey]).Where(_values.IsGiven))
            result = result.With(key, ReplaceHost(_values.Text(key), old.UrlHost, member.UrlHost));
        foreach (string key in s_listeners.Where(_values.IsGiven))
            result = result.With(key, ReplaceHost(_values.Text(key), old.ListenHost, member.ListenHost));
        return result;
    }

    /// <summary>Returns the value of initial-cluster that lists some members.</summary>
    public static string ListOf(IEnumerable<MemberConfiguration> members) => string.Join(',',
        members.SelectMany(static member => member.UrlsOf(PeerKey), static (member, url) => $"{member.Name}={url}"));

    /// <summary>Returns the settings with which the member joins the others.</summary>
    public MemberConfiguration Joining(IReadOnlyList<MemberConfiguration> others) =>
        With("initial-cluster", ListOf([.. others, this])).With("initial-cluster-state", "existing")
            .With("force-new-cluster", "false").WithVoters([.. others, this]);

    /// <summary>Returns the settings with the voters among some members in etcdnet-join, if that is set.</summary>
    public MemberConfiguration WithVoters(IEnumerable<MemberConfiguration> members) =>
        HasJoin && members.Where(static one => !one.IsReplica).Select(static one => one.PeerUrls).ToArray()
            is [_, ..] urls
            ? With(JoinKey, string.Join(',', urls))
            : this;

    /// <summary>Whether etcdnet-join lists all voters among some members.</summary>
    public bool JoinsAll(IEnumerable<MemberConfiguration> members) => members.Where(static one => !one.IsReplica)
        .All(one => one.UrlsOf(PeerKey).Any(url => UrlsOf(JoinKey).Any(listed => listed.Text == url.Text)));

    /// <summary>Returns the settings with another role.</summary>
    public MemberConfiguration WithRole(string role) => With("etcdnet-role", role);

    /// <summary>Returns the settings with another max-learners.</summary>
    public MemberConfiguration WithMaxLearners(long limit) => With("max-learners", $"{limit}");

    /// <summary>Returns the settings with another initial-cluster, unless the member finds its peers without.</summary>
    public MemberConfiguration Listing(string members) => PeerUrls.Length == 0
        ? throw new ConfigurationException($"{_path} does not set {PeerKey}")
        : _values.IsGiven("initial-cluster") ? With("initial-cluster", members) : this;

    /// <summary>Changes the host of this member's advertised URLs wherever a text has them.</summary>
    public string ReplaceUrls(string text, MemberAddress moved) => Url.Replace(text, found =>
        UrlsOf(ClientKey).Concat(UrlsOf(PeerKey)).Any(url => url.Text == found.Value)
            ? ReplaceHost(found.Value, Address.UrlHost, moved.UrlHost)
            : found.Value);

    private static string ReplaceHost(string urls, string from, string to) =>
        urls.Replace($"//{from}:", $"//{to}:", StringComparison.Ordinal);

    private IReadOnlyList<EtcdUrl> UrlsOf(string key) => _values.IsGiven(key) ? _values.Urls(key) : [];

    /// <summary>Changes the name, also in the paths that <see cref="ClusterPlan"/> derives from it.</summary>
    private MemberConfiguration Renamed(string name)
    {
        string text = Text.Replace($"/{Name}.etcdnet", $"/{name}.etcdnet", StringComparison.Ordinal);
        string certificate = _values.Text("cert-file"), end = $"/{Name}/server.crt";
        if (certificate != "/etc/etcdnet/server.crt" && certificate.EndsWith(end, StringComparison.Ordinal))
        {
            string install = JsonText.Quote(certificate[..^end.Length])[1..^1];
            text = text.Replace($"{install}/{Name}/", $"{install}/{name}/", StringComparison.Ordinal);
        }
        return new MemberConfiguration(text, _path).With("name", name);
    }

    private MemberConfiguration With(string key, string value)
    {
        if (_values.Text(key) == value)
            return this;
        string line = $"{key}: {JsonText.Quote(value)}";
        var result = new MemberConfiguration(_values.IsGiven(key)
            ? Setting.Replace(Text, found => found.Groups[1].Value == key ? line : found.Value)
            : $"{Text}\n{line}", _path);
        return result._values.Text(key) == value
            ? result
            : throw new ConfigurationException($"cannot change {key} in {_path}; start a line with '{key}:'");
    }

    /// <summary>Matches a top-level key with its value, which may continue on further lines.</summary>
    private static Regex Setting => field ??= new(@"(?m)^([a-z-]+):.*(?:\n-? .*)*");

    private static Regex Url => field ??= new(@"https?://[\w.:\[\]-]+:[0-9]+");
}
