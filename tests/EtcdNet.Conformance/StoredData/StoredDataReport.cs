using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using EtcdNet.Conformance.EtcdCtl;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.StoredData;

/// <summary>
/// Uses etcdctl to produce the report that is stored with each fixture. It covers key checksums at three revisions, the
/// hash, leases, users, a role, read permissions, members and the error for a compacted revision.
/// </summary>
internal static partial class StoredDataReport
{
    private const long CompactedRevision = 2500;
    private static readonly long[] s_revisions = [0, 3000, 4000];

    public static async Task<string> OfAsync(ServerProcess server)
    {
        var root = new EtcdCtlTool(server, EtcdCtlPrograms.Newer);
        // Each call hashes a password, which takes long on a busy machine.
        string[] asRoot = ["--command-timeout=25s", "--user", "root:rootpw"], asAnn = ["--command-timeout=25s", "--user", "ann:annpw"];
        var report = new StringBuilder();
        foreach (var revision in s_revisions)
        {
            var kvs = (await root.RunJsonAsync([.. asRoot, "get", "", "--prefix", "--rev", Text(revision)])).GetProperty("kvs");
            report.Append(CultureInfo.InvariantCulture, $"keys {kvs.GetArrayLength()} {SumOf(kvs)}\n");
        }

        var hash = (await root.RunJsonAsync([.. asRoot, "endpoint", "hashkv"]))[0].GetProperty("HashKV");
        report.Append(CultureInfo.InvariantCulture, $"hashkv {hash.GetProperty("hash")} {hash.GetProperty("compact_revision")}\n");
        string[] leases = (await root.RunAsync([.. asRoot, "lease", "list"])).Split('\n', StringSplitOptions.RemoveEmptyEntries);
        report.AppendJoin('\n', leases.Order(StringComparer.Ordinal)).Append('\n');
        foreach (var lease in leases.Skip(1))
            report.Append(Remaining().Replace(await root.RunAsync([.. asRoot, "lease", "timetolive", lease, "--keys"]), ""));
        report.Append(await root.RunAsync([.. asRoot, "user", "list"])).Append(await root.RunAsync([.. asRoot, "role", "get", "reader"]));
        Assert.NotEmpty(await root.RunAsync([.. asAnn, "get", "app/", "--prefix"]));
        report.Append("ann reads\n").Append(ReasonOf(await root.RunFailingAsync([.. asAnn, "get", "svc/a"])));
        report.Append(await root.RunAsync([.. asRoot, "member", "list"]));
        return report.Append(ReasonOf(await root.RunFailingAsync([.. asRoot, "get", "svc/a", "--rev", Text(CompactedRevision - 1)]))).ToString();
    }

    /// <summary>
    /// Returns the SHA-256 of the keys as formatted by Python's <c>json.dumps(kvs, sort_keys=True)</c>.
    /// </summary>
    private static string SumOf(JsonElement kvs)
    {
        var texts = kvs.EnumerateArray().Select(static kv =>
            $"{{{string.Join(", ", kv.EnumerateObject().OrderBy(static field => field.Name, StringComparer.Ordinal).Select(static field => $"\"{field.Name}\": {field.Value.GetRawText()}"))}}}");
        return Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes($"[{string.Join(", ", texts)}]")));
    }

    private static string ReasonOf(string error) => error.TrimEnd().Split(": ")[^1] + "\n";

    private static string Text(long revision) => revision.ToString(CultureInfo.InvariantCulture);

    [GeneratedRegex(@"remaining\(\d+s\)")]
    private static partial Regex Remaining();
}
