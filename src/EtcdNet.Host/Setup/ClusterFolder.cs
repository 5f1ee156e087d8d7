using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Hosting.Diagnostics;

namespace EtcdNet.Host.Setup;

/// <summary>The output of <c>etcdnet init</c>: the CAs in ca, a folder per member, and clients/NAME.</summary>
internal sealed class ClusterFolder(string root, DateTimeOffset now)
{
    private const string PasswordFile = "client.p12.password";

    private readonly CertificateAuthority _clientCa = new(Path.Combine(root, "ca", "ca"), now);
    private readonly CertificateAuthority _peerCa = new(Path.Combine(root, "ca", "peer-ca"), now);

    /// <summary>The names that a member cannot have. Its name is also the user name of its certificate.</summary>
    public static IReadOnlyList<string> ReservedNames { get; } = ["ca", "clients", "root"];

    /// <summary>Whether the folder was initialized.</summary>
    public bool Exists => File.Exists(EndpointsFile);

    /// <summary>The names of the members' folders.</summary>
    public string[] Members => NamesIn(root, "server.crt");

    /// <summary>The names of the clients' folders.</summary>
    public string[] Clients => NamesIn(Path.Combine(root, "clients"), "client.crt");

    private string EndpointsFile => Path.Combine(root, "ca", "endpoints");

    /// <summary>Returns a member's folder, or a file in it.</summary>
    public string OfMember(string name, string file = "") => Path.Combine(root, name, file);

    /// <summary>Returns a client's folder, or a file in it.</summary>
    public string OfClient(string name, string file = "") => Path.Combine(root, "clients", name, file);

    /// <summary>Creates the CAs, unless something that the members need already exists.</summary>
    public void Create(ClusterPlan plan)
    {
        foreach (string name in plan.Members.Select(static member => member.Name).Concat(ReservedNames))
            RequireUnused(name, "Use another --output, or 'etcdnet cert' to add and renew certificates");
        _clientCa.Create($"EtcdNet client CA {plan.Token}");
        _peerCa.Create($"EtcdNet peer CA {plan.Token}");
        PrivateFile.Write(EndpointsFile, string.Join('\n', plan.Members.Select(plan.ClientUrl)));
    }

    /// <summary>Writes the certificates, keys and revocation lists of a new or revoked member.</summary>
    public void AddMember(MemberAddress member, int days)
    {
        if (!_peerCa.IsRevoked(OfMember(member.Name, "peer")))
            RequireUnused(member.Name);
        string[] hosts = [.. member.Hosts, "localhost", "127.0.0.1"];
        foreach ((CertificateAuthority authority, string file) in new[] { (_clientCa, "server"), (_peerCa, "peer") })
        {
            authority.Issue(OfMember(member.Name, file), member.Name, hosts, days);
            authority.WriteCertificate(OfMember(member.Name));
            authority.WriteRevocationList(OfMember(member.Name));
        }
    }

    /// <summary>Writes the certificate, key, browser bundle and variables of a new or revoked client.</summary>
    public void AddClient(string name, int days)
    {
        if (!_clientCa.IsRevoked(OfClient(name, "client")))
            RequireUnused(name);
        _clientCa.Issue(OfClient(name, "client"), name, [], days);
        File.Delete(OfClient(name, PasswordFile));
        _clientCa.WriteCertificate(OfClient(name));
        WriteBundle(name);
        var urls = File.ReadAllText(EndpointsFile).Replace(',', ' ').Split().Where(static url => url.Length > 0);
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
            return _clientCa.Renew(OfMember(name, "server"), days) is null
                ? null
                : _peerCa.Renew(OfMember(name, "peer"), days);
        }
        DateTimeOffset? end = _clientCa.Renew(OfClient(name, "client"), days);
        // The key may have been moved to its owner.
        if (end is not null && File.Exists(OfClient(name, "client.key")))
            WriteBundle(name);
        return end;
    }

    /// <summary>Revokes all certificates with a name, updates the members' folders, and returns the count.</summary>
    public int Revoke(string name)
    {
        int count = _clientCa.Revoke(name) + _peerCa.Revoke(name);
        foreach (string member in count > 0 ? Members.Append("ca") : [])
        {
            _clientCa.WriteRevocationList(OfMember(member));
            _peerCa.WriteRevocationList(OfMember(member));
        }
        return count;
    }

    private static string[] NamesIn(string parent, string file) =>
    [
        .. (Directory.Exists(parent) ? Directory.GetDirectories(parent) : [])
            .Where(folder => File.Exists(Path.Combine(folder, file)))
            .Select(static folder => Path.GetFileName(folder)).Order(StringComparer.Ordinal),
    ];

    private void RequireUnused(string name, string advice =
        "Use 'etcdnet cert renew'. To replace a key, first use 'etcdnet cert revoke'")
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
            pair.ExportPkcs12(Pkcs12ExportPbeParameters.Pkcs12TripleDesSha1, File.ReadAllText(file).Trim()));
    }
}
