using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using EtcdNet.Core.Logging;
using EtcdNet.Storage.Disk;
using Serilog;

namespace EtcdNet.Tls;

/// <summary>
/// Remembers what a member has stopped trusting, to notice when an outdated copy of a file undoes that. It only informs
/// reports: the member always enforces the files as they are. Thread-safe.
/// </summary>
/// <remarks>
/// The file has one fact per line. It is the only state, so deleting it dismisses a finding. Releases that do not know
/// it ignore it silently, because it is hidden and in the store's directory.
/// </remarks>
internal sealed class TrustRecord(string dataDirectory, ILogger log)
{
    /// <summary>The start of the names of the CAs that <c>etcdnet init</c> and its rotations create.</summary>
    public const string OwnCaPrefix = "EtcdNet ";

    private const int BytesMax = 4 << 20;

    private readonly Lock _gate = new();
    private bool _hasWarned;

    /// <summary>The full path of the file.</summary>
    public string Path { get; } = System.IO.Path.GetFullPath($"{dataDirectory}/member/store/.trust");

    /// <summary>Records the revocation list of a flag. Returns what it undoes; empty for nothing.</summary>
    public string Note(string flag, Func<RevocationList> current) => Update(facts =>
    {
        RevocationList list = current();
        // Other CAs remove expired certificates from their lists, so only the dates of those lists can be compared.
        if (list.Issues.All(static issue => issue.Issuer.Contains("CN=" + OwnCaPrefix, StringComparison.Ordinal)))
        {
            facts.UnionWith(list.Serials.Select(serial => $"{flag} revoked {serial}"));
            int lost = Values(facts, $"{flag} revoked ").Length - list.Serials.Count;
            return lost > 0 ? $"no longer lists {lost} of the certificates that were revoked" : "";
        }
        string undone = "";
        foreach (IGrouping<string, DateTimeOffset> issuer in
            list.Issues.GroupBy(static issue => issue.Issuer, static issue => issue.Time))
        {
            string prefix = $"{flag} issued {Uri.EscapeDataString(issuer.Key)} ";
            string time = Sortable(issuer.Max().UtcDateTime);
            string newest = Values(facts, prefix).Append(time).Max(StringComparer.Ordinal)!;
            Replace(facts, prefix, [newest]);
            if (newest != time)
                undone = $"is from {time}, but the member has used a list from {newest}";
        }
        return undone;
    });

    /// <summary>Records the trusted CAs of a flag. Returns what they undo; empty for nothing.</summary>
    public string Note(string flag, Func<TrustStore> current) => Update(facts =>
    {
        // Each CA sorts by the start of its validity.
        (string Id, string Subject)[] now =
        [
            .. current().All.Select(static ca => (
                $"{Sortable(ca.NotBefore.ToUniversalTime())} {ca.GetCertHashString(HashAlgorithmName.SHA256)}",
                Refusal.Short(ca.Subject))),
        ];
        string[] ids = [.. now.Select(static ca => ca.Id)], before = Values(facts, $"{flag} trusted ");
        // A CA counts as dropped only if a newer one remains that was trusted beside it, as at the end of a rotation.
        // Correcting a wrong file therefore leaves no finding.
        string newestKept = before.Intersect(ids).Max(StringComparer.Ordinal)?.Split(' ')[0] ?? "";
        facts.UnionWith(before.Except(ids).Where(id => string.CompareOrdinal(id, newestKept) < 0)
            .Select(id => $"{flag} dropped {id}"));
        Replace(facts, $"{flag} trusted ", ids.Length > 1 ? ids : []);
        return Array.Find(now, ca => facts.Contains($"{flag} dropped {ca.Id}")).Subject is { } subject
            ? $"trusts the dropped CA \"{subject}\" again"
            : "";
    });

    private static string Sortable(DateTime utc) => utc.ToString("s", CultureInfo.InvariantCulture) + "Z";

    private static string[] Values(HashSet<string> facts, string prefix) =>
    [
        .. facts.Where(fact => fact.StartsWith(prefix, StringComparison.Ordinal))
            .Select(fact => fact[prefix.Length..]),
    ];

    private static void Replace(HashSet<string> facts, string prefix, string[] values)
    {
        facts.RemoveWhere(fact => fact.StartsWith(prefix, StringComparison.Ordinal));
        facts.UnionWith(values.Select(value => prefix + value));
    }

    private string Update(Func<HashSet<string>, string> change)
    {
        lock (_gate)
        {
            string undone = "";
            try
            {
                // Use a disk of its own, because a failure makes a disk reject all later writes.
                FileDisk disk = FileDisk.Create();
                string text = disk.FileExists(Path) ? Encoding.UTF8.GetString(disk.ReadAll(Path, BytesMax)) : "";
                string[] stored = text.Split('\n', StringSplitOptions.RemoveEmptyEntries);
                HashSet<string> facts = [.. stored];
                undone = change(facts);
                if (!facts.SetEquals(stored))
                    disk.Replace(Path, Encoding.UTF8.GetBytes(string.Join('\n', facts.Order(StringComparer.Ordinal))));
                _hasWarned = false;
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                if (!_hasWarned)
                    log.With(("path", Path), ("error", error.Message)).Warning("cannot record revocations and CAs");
                _hasWarned = true;
            }
            return undone;
        }
    }
}
