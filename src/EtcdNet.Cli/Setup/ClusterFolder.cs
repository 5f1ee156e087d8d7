using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Configuration.Files;
using EtcdNet.Operations.Diagnostics;
using EtcdNet.Runtime;

namespace EtcdNet.Cli.Setup;

/// <summary>The output of <c>etcdnet init</c>: the CAs in ca, a folder per member, and clients/NAME.</summary>
internal sealed class ClusterFolder(string root, DateTimeOffset now)
{
    /// <summary>The section of the manual on a lost, outdated or stolen folder.</summary>
    public const string RecoveryPage = "docs/operations/secure-maintenance.md#if-files-are-lost-or-stolen";

    private const string PasswordFile = "client.p12.password";

    /// <summary>The names that a member cannot have. Its name is also the user name of its certificate.</summary>
    public static IReadOnlyList<string> ReservedNames { get; } = ["ca", "clients", "root"];

    /// <summary>The CA of the client port.</summary>
    public CertificateAuthority ClientCa { get; } = new(Path.Combine(root, "ca", "ca"), now);

    /// <summary>The CA of the peer port.</summary>
    public CertificateAuthority PeerCa { get; } = new(Path.Combine(root, "ca", "peer-ca"), now);

    /// <summary>Both CAs, each with the name of the certificate that a member gets from it.</summary>
    public (CertificateAuthority Authority, string File)[] Authorities => [(ClientCa, "server"), (PeerCa, "peer")];

    /// <summary>Whether the folder was initialized.</summary>
    public bool Exists => File.Exists(EndpointsFile);

    /// <summary>The names of the members' folders.</summary>
    public string[] Members => NamesIn(root, "server.crt");

    /// <summary>The members that are not revoked.</summary>
    public string[] ActiveMembers =>
        Array.FindAll(Members, name => !Authorities.Any(ca => ca.Authority.IsRevoked(OfMember(name, ca.File))));

    /// <summary>The names of the clients' folders.</summary>
    public string[] Clients => NamesIn(Path.Combine(root, "clients"), "client.crt");

    private string EndpointsFile => Path.Combine(root, "ca", "endpoints");

    /// <summary>Returns a member's folder, or a file in it.</summary>
    public string OfMember(string name, string file = "") => Path.Combine(root, name, file);

    /// <summary>Returns a client's folder, or a file in it.</summary>
    public string OfClient(string name, string file = "") => Path.Combine(root, "clients", name, file);

    /// <summary>Reads a member's configuration file; null if its folder has none.</summary>
    public MemberConfiguration? ConfigurationOf(string name) =>
        OfMember(name, MemberConfiguration.FileName) is var path && File.Exists(path)
            ? new MemberConfiguration(FileText.ReadYaml(path), path)
            : null;

    /// <summary>Reads a member's configuration file, which must exist.</summary>
    public MemberConfiguration RequireConfiguration(string name) => ConfigurationOf(name)
        ?? throw new FileNotFoundException(
            $"{OfMember(name, MemberConfiguration.FileName)} is missing; copy it from the member's host");

    /// <summary>Creates the CAs, unless something that the members need already exists.</summary>
    public void Create(ClusterPlan plan)
    {
        foreach (string name in plan.Members.Select(static member => member.Name).Concat(ReservedNames))
            RequireUnused(name, "Use another --output, or 'etcdnet cert' to add and renew certificates");
        ClientCa.Create($"client CA {plan.Token}");
        PeerCa.Create($"peer CA {plan.Token}");
        PrivateFile.Write(EndpointsFile, string.Join('\n', plan.Endpoints));
    }

    /// <summary>Rebuilds the list of endpoints for new clients, if it was lost with the CAs.</summary>
    public void RecoverEndpoints()
    {
        if (Exists)
            return;
        var urls = ActiveMembers.Select(ConfigurationOf).Where(static member => member?.Role == "member")
            .Select(static member => member!.ClientUrl);
        PrivateFile.Write(EndpointsFile, string.Join('\n', urls));
    }

    /// <summary>Writes the certificates, keys and revocation lists of a new or revoked member.</summary>
    public void AddMember(MemberAddress member, int days)
    {
        if (!PeerCa.IsRevoked(OfMember(member.Name, "peer")))
            RequireUnused(member.Name);
        foreach ((CertificateAuthority authority, string file) in Authorities)
        {
            authority.Issue(OfMember(member.Name, file), member.Name, member.CertificateHosts, days);
            authority.WriteCertificate(OfMember(member.Name));
            authority.WriteRevocationList(OfMember(member.Name));
        }
    }

    /// <summary>Returns the configuration files of the other active members.</summary>
    public MemberConfiguration[] OthersOf(string name) =>
        [.. ActiveMembers.Except([name]).Select(ConfigurationOf).OfType<MemberConfiguration>()];

    /// <summary>
    /// Writes the configuration file with which a member joins, based on its previous one or another member's.
    /// </summary>
    /// <returns>The members that the file lists.</returns>
    public string WriteJoiningConfiguration(MemberAddress member, string role)
    {
        MemberConfiguration[] others = OthersOf(member.Name);
        MemberConfiguration model = ConfigurationOf(member.Name) ?? others.MinBy(static other => other.Role != "member")
            ?? throw new FileNotFoundException($"no member's folder has an {MemberConfiguration.FileName}");
        MemberConfiguration joining = model.For(member).WithRole(role).Joining(others);
        PrivateFile.Write(OfMember(member.Name, MemberConfiguration.FileName), joining.Text);
        return joining.InitialCluster;
    }

    /// <summary>
    /// Raises max-learners in all files if the replicas leave no room for the learner that replaces a voter.
    /// </summary>
    /// <returns>The members whose files have changed.</returns>
    public string[] MakeRoomForReplicas()
    {
        string[] names = Array.FindAll(ActiveMembers, name => ConfigurationOf(name) is not null);
        MemberConfiguration[] all = Array.ConvertAll(names, RequireConfiguration);
        int replicas = all.Count(static member => member.IsReplica);
        if (replicas == 0 || all.All(member => member.MaxLearners > replicas))
            return [];
        long limit = Math.Max(Math.Max(replicas + 1, ClusterPlan.MaxLearners), all.Max(static m => m.MaxLearners));
        Write(names, Array.ConvertAll(all, member => member.WithMaxLearners(limit)));
        return [.. names.Where((_, index) => all[index].MaxLearners != limit)];
    }

    /// <summary>Lists the active members in initial-cluster and etcdnet-join. Returns the voters' list.</summary>
    public string WriteInitialCluster()
    {
        string[] names = ActiveMembers;
        MemberConfiguration[] all = Array.ConvertAll(names, RequireConfiguration);
        if (all.GroupBy(static member => member.Name).FirstOrDefault(static same => same.Count() > 1) is { } twice)
        {
            throw new IOException($"several {MemberConfiguration.FileName} files have the name \"{twice.Key}\"; "
                + "copy each member's own file from its host into its folder");
        }
        // A restore makes every listed member a voter. A replica's list must contain the replica.
        string list = MemberConfiguration.ListOf(all.Where(static member => !member.IsReplica));
        string whole = MemberConfiguration.ListOf(all);
        // No file is written unless all can be changed.
        Write(names, Array.ConvertAll(all, member => member.Listing(member.IsReplica ? whole : list).WithVoters(all)));
        return list;
    }

    /// <summary>Gives a member other hosts, in its certificates and wherever the folder has its URLs.</summary>
    public MemberConfiguration Move(MemberAddress member, int days)
    {
        if (!ActiveMembers.Contains(member.Name))
        {
            throw new IOException($"{member.Name} has no folder or is revoked; use 'etcdnet cert member', or set "
                + "--output to the current directory if this one is outdated");
        }
        string own = OfMember(member.Name, MemberConfiguration.FileName);
        MemberConfiguration before = RequireConfiguration(member.Name), after = before.For(member);
        string[] others = [.. ActiveMembers.Except([member.Name])];
        if (Array.Find(others, name => ConfigurationOf(name)?.PeerUrls == after.PeerUrls) is { } taken)
            throw new IOException($"{taken} already has {after.PeerUrls}; move or revoke it first");
        foreach ((CertificateAuthority authority, string file) in Authorities)
            authority.Renew(OfMember(member.Name, file), days, member.CertificateHosts);
        var files = others.Select(name => OfMember(name, MemberConfiguration.FileName))
            .Concat(Clients.Select(name => OfClient(name, "client.env"))).Append(EndpointsFile);
        foreach (string file in files.Where(File.Exists))
            PrivateFile.Write(file, before.ReplaceUrls(TextFile.Read(file).TrimEnd(), member));
        // This file is last, because a repeat after an interruption reads the previous address from it.
        PrivateFile.Write(own, after.Text);
        return after;
    }

    /// <summary>Writes the certificate, key, browser bundle and variables of a new or revoked client.</summary>
    public void AddClient(string name, int days)
    {
        if (!ClientCa.IsRevoked(OfClient(name, "client")))
            RequireUnused(name);
        ClientCa.Issue(OfClient(name, "client"), name, [], days);
        File.Delete(OfClient(name, PasswordFile));
        ClientCa.WriteCertificate(OfClient(name));
        WriteBundle(name);
        var urls = TextFile.Read(EndpointsFile).Replace(',', ' ').Split().Where(static url => url.Length > 0);
        string Quoted(string file) => ShellCommand.Quote(Path.GetFullPath(OfClient(name, file)));
        PrivateFile.Write(OfClient(name, "client.env"), $"""
            # Load this file with the shell's "." command. Update the paths if you move the folder.
            export ETCDCTL_ENDPOINTS={ShellCommand.Quote(string.Join(',', urls))}
            export ETCDCTL_CACERT={Quoted("ca.crt")}
            export ETCDCTL_CERT={Quoted("client.crt")}
            export ETCDCTL_KEY={Quoted("client.key")}
            """);
    }

    /// <summary>Renews the certificates of a member or client. Returns the expiry; null if they are revoked.</summary>
    public DateTimeOffset? Renew(string name, int days)
    {
        if (File.Exists(OfMember(name, "server.crt")))
        {
            return ClientCa.Renew(OfMember(name, "server"), days) is null
                ? null
                : PeerCa.Renew(OfMember(name, "peer"), days);
        }
        DateTimeOffset? end = ClientCa.Renew(OfClient(name, "client"), days);
        // The key may have been moved to its owner.
        if (end is not null && File.Exists(OfClient(name, "client.key")))
            WriteBundle(name);
        return end;
    }

    /// <summary>Revokes all certificates with a name, updates the members' folders, and returns the count.</summary>
    public int Revoke(string name, TextWriter? warnings = null)
    {
        int count = ClientCa.Revoke(name) + PeerCa.Revoke(name);
        try
        {
            // The records may be from a backup that is older than the name's folder.
            count += ClientCa.RevokeUnrecorded(OfClient(name, "client"), warnings);
            foreach ((CertificateAuthority authority, string file) in Authorities)
                count += authority.RevokeUnrecorded(OfMember(name, file), warnings);
        }
        catch (IOException error) when (count > 0)
        {
            warnings?.WriteLine($"Warning: the certificates in the folder of {name} may stay valid: {error.Message}");
        }
        foreach (string member in count > 0 ? Members.Append("ca") : [])
        {
            ClientCa.WriteRevocationList(OfMember(member));
            PeerCa.WriteRevocationList(OfMember(member));
        }
        return count;
    }

    private static string[] NamesIn(string parent, string file) =>
    [
        .. (Directory.Exists(parent) ? Directory.GetDirectories(parent) : [])
            .Where(folder => File.Exists(Path.Combine(folder, file)))
            .Select(static folder => Path.GetFileName(folder)).Order(StringComparer.Ordinal),
    ];

    private void Write(string[] names, MemberConfiguration[] files)
    {
        foreach ((string name, MemberConfiguration member) in names.Zip(files))
            PrivateFile.Write(OfMember(name, MemberConfiguration.FileName), member.Text);
    }

    private void RequireUnused(string name, string advice =
        "Use 'etcdnet cert renew', or 'cert move' for another host. To replace a key, first use 'etcdnet cert revoke'")
    {
        if (Array.Find([OfMember(name), OfClient(name)], Path.Exists) is { } path)
            throw new IOException($"{path} already exists and is not overwritten. {advice}");
    }

    private void WriteBundle(string name)
    {
        string file = OfClient(name, PasswordFile);
        if (!File.Exists(file))
            PrivateFile.Write(file, RandomNumberGenerator.GetHexString(32, lowercase: true));
        using X509Certificate2 pair = CertificateAuthority.ReadPair(OfClient(name, "client"));
        // The key stores of older systems cannot import a bundle that uses AES.
        PrivateFile.Write(
            OfClient(name, "client.p12"),
            pair.ExportPkcs12(Pkcs12ExportPbeParameters.Pkcs12TripleDesSha1, TextFile.Read(file).Trim()));
    }
}
