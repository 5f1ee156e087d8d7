using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Text;
using EtcdNet.Conformance.Maintenance;
using EtcdNet.Protocol.Etcdserverpb;
using EtcdNet.Testing.Certificates;
using EtcdNet.Testing.Clients;
using EtcdNet.Testing.Processes;
using Google.Protobuf;

namespace EtcdNet.Conformance.Tls.Pki;

/// <summary>
/// Finds out whether a server admits each of many clients, and as which user. One server trusts the CAs of all cases,
/// because etcd does not reload that file. The client is curl, which sends a chain file exactly as it is.
/// </summary>
internal sealed class AdmissionProbe : IDisposable
{
    public const string Rejected = "rejected";
    public const string UnknownUser = "admitted as no known user";

    private const int CurlCannotLoadCertificate = 58;

    // Without this, curl does not load weak keys and signatures.
    private const string OpenSslConfiguration = """
        openssl_conf = init
        [init]
        ssl_conf = ssl
        [ssl]
        system_default = defaults
        [defaults]
        CipherString = DEFAULT@SECLEVEL=0
        """;

    private readonly TempDirectory _files = new();
    private readonly IReadOnlyList<PkiCase> _cases;

    public AdmissionProbe(IReadOnlyList<PkiCase> cases)
    {
        _cases = cases;
        File.WriteAllText(_files.At("openssl.cnf"), OpenSslConfiguration + "\n");
        File.WriteAllText(_files.At("trusted.pem"), string.Concat(cases.SelectMany(static one => one.Trusted)));
        foreach ((int index, PkiCase one) in cases.Index())
            File.WriteAllText(_files.At($"{index}.pem"), string.Concat(one.Sent) + one.Key.PrivateKeyPem + "\n");
        foreach (string user in PkiCase.Users)
        {
            byte[] frame = [0, 0, 0, 0, 0, .. new AuthUserGetRequest { Name = user }.ToByteArray()];
            BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(1), frame.Length - 5);
            File.WriteAllBytes(RequestFile(user), frame);
        }
    }

    /// <summary>The log lines in which the servers explained a rejection. EtcdNet limits their number.</summary>
    public ConcurrentQueue<string> Rejections { get; } = [];

    public static string Admitted(string user) => $"admitted as {user}";

    /// <summary>Starts a server, and returns the outcome of each case.</summary>
    public async Task<string[]> RunAsync(ServerTarget target, params string[] arguments)
    {
        using var serverCa = new TestCertificates();
        await using SecureServer server = await SecureServer.StartAsync(target, serverCa,
            ["--trusted-ca-file", _files.At("trusted.pem"), "--client-cert-auth", "--bcrypt-cost", "4", .. arguments]);
        await EnableAuthenticationAsync(server.Process.ClientUrl);

        (int Case, string User)[] calls =
            [.. _cases.SelectMany(static (one, index) => one.Candidates.Select(user => (index, user)))];
        string configuration = string.Join("next\n", calls.Select(call => Transfer(server.Url, call.Case, call.User)));
        CommandResult curl = await Command.RunAsync(
            "curl", ["--silent", "--config", "-"], configuration,
            new Dictionary<string, string> { ["OPENSSL_CONF"] = _files.At("openssl.cnf") }, TimeSpan.FromMinutes(3));
        Assert.True(curl.Lines.Length == calls.Length, $"curl failed: {curl.Error}");
        Assert.True(server.Process.IsRunning, server.Process.Log);
        // Waiting for the exit also waits for the rest of the output.
        await server.Process.KillAsync();
        foreach (string line in server.Process.Log.Split('\n').Where(static line => line.Contains("rejected conn")))
            Rejections.Enqueue($"{target.Name}: {line}");

        return [.. calls.Zip(curl.Lines)
            .GroupBy(static result => result.First.Case, result => Outcome(result.First, result.Second))
            .Select(Combine)];
    }

    public void Dispose() => _files.Dispose();

    private static async Task EnableAuthenticationAsync(Uri server)
    {
        using var client = new EtcdClient(server);
        await ServerContents.AddUsersAsync(client);
        foreach (string user in PkiCase.Users)
        {
            var request = new AuthUserAddRequest { Name = user, Password = "unused" };
            await ServerContents.AskAsync<AuthUserAddResponse>(client, "UserAdd", request);
        }
        await ServerContents.AskAsync<AuthEnableResponse>(client, "AuthEnable", new AuthEnableRequest());
    }

    /// <summary>Users may read their own entry only, so a response with a message proves the user name.</summary>
    private string Outcome((int Case, string User) call, string curlOutput) => curlOutput.Split(' ') switch
    {
        [var exitCode, ..] when int.Parse(exitCode) == CurlCannotLoadCertificate =>
            throw new InvalidOperationException($"curl cannot load {_cases[call.Case].Description}"),
        [_, "200", "0"] => UnknownUser,
        [_, "200", _] => Admitted(call.User),
        [_, "000", _] => Rejected,
        _ => throw new InvalidOperationException($"unexpected result from curl: {curlOutput}"),
    };

    private static string Combine(IEnumerable<string> outcomes) =>
        string.Join(" and ", outcomes.Distinct().Where(static one => one != UnknownUser).DefaultIfEmpty(UnknownUser));

    private string Transfer(string url, int index, string user) => new StringBuilder()
        .AppendLine($"url = {url}/etcdserverpb.Auth/UserGet")
        .AppendLine($"cert = \"{_files.At($"{index}.pem")}\"")
        .AppendLine($"tls-max = {(_cases[index].UsesTls12 ? "1.2" : "1.3")}")
        .AppendLine($"data-binary = \"@{RequestFile(user)}\"")
        .AppendLine("header = \"content-type: application/grpc\"\nheader = \"te: trailers\"")
        .AppendLine("insecure\nhttp2\nno-sessionid\nnoproxy = *\nmax-time = 30\noutput = /dev/null")
        .AppendLine("write-out = \"%{exitcode} %{http_code} %{size_download}\\n\"")
        .ToString();

    private string RequestFile(string user) => _files.At($"user-{Array.IndexOf(PkiCase.Users, user)}");
}
