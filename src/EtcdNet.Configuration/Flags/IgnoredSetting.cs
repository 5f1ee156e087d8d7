using System.Text.RegularExpressions;

namespace EtcdNet.Configuration.Flags;

/// <summary>A flag, a variable or a key that the member does not read, although it may ask for a restriction.</summary>
/// <param name="Name">Its name as it was written, without the sections around it.</param>
/// <param name="Text">Returns its value in the syntax of a flag.</param>
/// <param name="Subject">Names it in a message.</param>
/// <param name="Cause">Why it is not read.</param>
internal sealed partial record IgnoredSetting(string Name, Func<Flag, string> Text, string Subject, string Cause)
{
    private const string OldCaName = "cafile";

    // Shorter names are too close to unrelated words.
    private const int MisspelledLengthMin = 9;

    /// <summary>The sections around a key, each followed by a dot; null for a flag or a variable.</summary>
    public string? Section { get; init; }

    /// <summary>Whether a later key replaces it on purpose if that is a restriction too.</summary>
    public bool IsRepeated { get; init; }

    /// <summary>
    /// Every way to name a flag, reduced to its letters. Flags that restrict nothing come first, so that they win ties.
    /// </summary>
    private static (string Name, Flag Flag)[] Names => field ??=
    [
        .. from flag in FlagTable.All.OrderBy(static flag => Restrictions.All.Contains(flag.Name))
               .ThenBy(static flag => Restrictions.OfPeers.Contains(flag.Name))
           from name in new[] { flag.Name, flag.YamlPath?.Split('.')[^1] ?? flag.Name }
           from form in new[] { Reduce(name), Letters(name) }
           select (form, flag),
        (OldCaName, FlagTable.ByName["trusted-ca-file"]),
    ];

    /// <summary>Whether it gives a root password under another name than the variable's, or as a key.</summary>
    public bool IsRootPassword => Reduce(Name) is { Length: >= MisspelledLengthMin } name
        && DidYouMean.Find(name, ["rootpassword", "rootpasswordfile"]) is not null
        && Text(FlagTable.ByName["name"]).Length > 0;

    /// <summary>Returns the flags whose restriction it asks for, and which the settings in use lack.</summary>
    public IEnumerable<Flag> FindLost(FlagValues used) => FindMeant(used).Where(flag =>
        Restrictions.IsAskedBy(flag, Text(flag)) && !Restrictions.IsEnforced(flag, Text(flag), used)
        && !(IsRepeated && Restrictions.IsAskedBy(flag, used.Text(flag.Name))));

    private static string Letters(string name) => string.Concat(name.ToLowerInvariant().Where(char.IsLetterOrDigit));

    private static string Reduce(string name) => Affixes().Replace(Letters(name), "");

    // Bitnami's image also reads the forms ETCD_CFG_NAME and ETCD_NAME_FILE.
    [GeneratedRegex("^(etcd(net)?|cfg)+|(?<=file|auth)file$")]
    private static partial Regex Affixes();

    [GeneratedRegex("^(tls|ssl|root|trust(ed)?)*cas?(certs?|certificates?|crt|bundle)?(file|path)?$")]
    private static partial Regex CaName();

    [GeneratedRegex("^(peer)?(client)?")]
    private static partial Regex PortPrefix();

    private IEnumerable<Flag> FindMeant(FlagValues used)
    {
        string name = Reduce(Name), bare = PortPrefix().Replace(name, "");
        // etcd 3.3 had a key ca-file, but variables of that name also configure clients.
        if (bare == OldCaName && Section is null && !name.StartsWith("peer", StringComparison.Ordinal))
            return [];
        Flag? known = Exact(TopicOf(bare)) ?? Exact(name) ?? Exact(bare);
        if ((known ?? Exact(Misspelled(name) ?? Misspelled(Letters(Name)))) is not { } flag)
            return [];
        // ETCD_CLIENT_CERT_PATH configures clients, although only two letters differ from a switch.
        if (flag.Kind == FlagKind.Bool && Text(flag).AsSpan().ContainsAny('/', '\\', '.')
            && !Letters(Name).EndsWith("file", StringComparison.Ordinal))
            return [];
        int index = Array.IndexOf(Restrictions.OfClients, flag.Name);
        if (index < 0)
            return [flag];
        Flag peer = FlagTable.ByName[Restrictions.OfPeers[index]];
        if (name.StartsWith("peer", StringComparison.Ordinal) || IsInSectionOf("peer"))
            return [peer];
        // A key that has lost its indentation may belong to either section.
        bool mayBePeer = Section is not null && !IsInSectionOf("client")
            && (used.HasText("peer-cert-file") || used.Text("listen-peer-urls").Contains("https:"));
        return mayBePeer ? [flag, peer] : [flag];

        static Flag? Exact(string? name) => Array.Find(Names, one => one.Name == name).Flag;

        static string? Misspelled(string name) => name.Length < MisspelledLengthMin ? null : DidYouMean.Find(
            name, Names.Select(static known => known.Name).Where(static known => known.Length >= MisspelledLengthMin));
    }

    /// <summary>Returns the restriction that an invented key in a TLS section is about, or null.</summary>
    private string? TopicOf(string bare) => !IsInSectionOf("transport") ? null : bare switch
    {
        _ when bare.Contains("allow") => bare.Contains("host") ? "allowedhostname" : "allowedcn",
        _ when bare.Contains("crl") => "crlfile",
        _ when CaName().IsMatch(bare) => OldCaName,
        _ => null,
    };

    private bool IsInSectionOf(string port) => Section?.Contains(port, StringComparison.OrdinalIgnoreCase) == true;
}
