using System.Net;
using System.Security.Cryptography.X509Certificates;
using EtcdNet.Core.Metrics;
using EtcdNet.Protocol.Etcdnetpb;
using EtcdNet.Runtime;
using EtcdNet.Tls.Validation;
using Prometheus;

namespace EtcdNet.Tls;

/// <summary>
/// Remembers the validated certificates that clients use, so that their expiry can be reported. Anyone may be able to
/// read the metric, so it has no names. Thread-safe.
/// </summary>
internal sealed class ClientCertificates(TimeProvider time)
{
    /// <summary>The maximum number of certificates that are remembered.</summary>
    public const int EntriesMax = 1024;

    private const int DescribedMax = 20;

    // Clients retry more often than this, even from a crash loop.
    private static readonly TimeSpan s_rejectionMemory = TimeSpan.FromMinutes(15);
    private static readonly TimeSpan s_idleMemory = TimeSpan.FromDays(1);
    private static readonly string[] s_states = ["rejected", "imminent", "expiring", "valid"];

    private readonly Dictionary<(string Subject, string Serial), Entry> _entries = [];
    private readonly Lock _gate = new();

    /// <summary>Records an accepted connection, and returns what to call when it has ended.</summary>
    public Action Accept(X509Certificate2 certificate, EndPoint? remote)
    {
        lock (_gate)
        {
            Entry entry = Note(certificate, remote);
            entry.Connections++;
            return () =>
            {
                lock (_gate)
                    (entry.Connections, entry.UsedAt) = (entry.Connections - 1, time.GetTimestamp());
            };
        }
    }

    /// <summary>Records a connection that was rejected only because its certificate has expired.</summary>
    public void Reject(X509Certificate2 certificate, EndPoint? remote)
    {
        lock (_gate)
            Note(certificate, remote).RejectedAt = time.GetTimestamp();
    }

    /// <summary>Returns the certificates that expire within <see cref="Expiry.Notice"/>, most urgent first.</summary>
    public IEnumerable<ClientCertificate> Describe() => InUse()
        .Where(each => each.Expires < (WallClock.Now(time) + Expiry.Notice).ToUnixTimeSeconds())
        .OrderBy(static each => Array.IndexOf(s_states, each.State)).ThenBy(static each => each.Expires)
        .Take(DescribedMax);

    /// <summary>Defines the gauge.</summary>
    public void Export(CollectorRegistry registry)
    {
        Gauge gauge = registry.Factory().CreateGauge(
            "etcdnet_client_certificate_expiry_timestamp_seconds",
            "When the first of the certificates that clients use expires, in Unix seconds.", ["state"]);
        registry.AddBeforeCollectCallback(() =>
        {
            ILookup<string, long> expiries = InUse().ToLookup(static each => each.State, static each => each.Expires);
            foreach (string state in s_states)
            {
                if (expiries.Contains(state))
                    gauge.WithLabels(state).Set(expiries[state].Min());
                else
                    gauge.RemoveLabelled(state);
            }
        });
    }

    private List<ClientCertificate> InUse()
    {
        lock (_gate)
        {
            return
            [
                .. _entries.Values.Where(IsInUse).Select(entry => new ClientCertificate
                {
                    Subject = entry.Subject,
                    Address = entry.Address,
                    Expires = entry.NotAfter.ToUnixTimeSeconds(),
                    State = StateOf(entry),
                }),
            ];
        }
    }

    private Entry Note(X509Certificate2 certificate, EndPoint? remote)
    {
        (string Subject, string Serial) key = (Refusal.Short(certificate.Subject), certificate.SerialNumber);
        string address = remote is IPEndPoint ip ? HostName.Normalize(ip.Address).ToString() : "a Unix socket";
        Entry? known = _entries.GetValueOrDefault(key);
        Entry entry = known ?? new Entry(
            key.Subject, certificate.NotBefore.ToUniversalTime(), certificate.NotAfter.ToUniversalTime());
        entry.IsShared |= known is not null && known.Address != address;
        (entry.Address, entry.UsedAt, entry.HasSuccessor) = (address, time.GetTimestamp(), false);
        foreach (((string, string) otherKey, Entry other) in _entries)
        {
            if (other.NotAfter >= entry.NotAfter || other.Subject != entry.Subject)
                continue;
            // A client that reloads its files keeps its old connections. But several hosts often use one subject, and
            // each needs its own renewal.
            if (other.Address == address && !other.IsShared)
                _entries.Remove(otherKey);
            else
                other.HasSuccessor |= known is null || other.Address == address;
        }
        _entries[key] = entry;
        if (_entries.Count > EntriesMax)
        {
            _entries.Remove(
                _entries.MaxBy(each => (!IsInUse(each.Value), each.Value.NotAfter - each.Value.Notice)).Key);
        }
        return entry;
    }

    // An open connection does not show whether the client's files were renewed, so it counts only for a limited time.
    private bool IsInUse(Entry entry)
    {
        TimeSpan memory = entry.Notice < s_idleMemory ? entry.Notice : s_idleMemory;
        if (!entry.HasSuccessor && (IsRejected(entry) || time.GetElapsedTime(entry.UsedAt) < memory))
            return true;
        return entry.Connections > 0 && Remaining(entry) > -entry.Notice;
    }

    private bool IsRejected(Entry entry) => entry.RejectedAt is { } at && time.GetElapsedTime(at) < s_rejectionMemory;

    private TimeSpan Remaining(Entry entry) => WallClock.Between(WallClock.Now(time), entry.NotAfter);

    private string StateOf(Entry entry) => IsRejected(entry) ? "rejected"
        : Remaining(entry) >= entry.Notice ? "valid"
        : entry.Notice == Expiry.Notice && Remaining(entry) < Expiry.Notice / 10 ? "imminent"
        : "expiring";

    private sealed class Entry(string subject, DateTimeOffset notBefore, DateTimeOffset notAfter)
    {
        public string Subject { get; } = subject;

        public DateTimeOffset NotAfter { get; } = notAfter;

        /// <summary>How long before the expiry warnings begin. Automatic renewal precedes the last tenth.</summary>
        public TimeSpan Notice { get; } =
            TimeSpan.FromTicks(Math.Min(Expiry.Notice.Ticks, WallClock.Between(notBefore, notAfter).Ticks / 10));

        public string Address { get; set; } = "";

        /// <summary>Whether it was used from more than one address.</summary>
        public bool IsShared { get; set; }

        /// <summary>Whether a certificate with its subject and a later expiry followed its last handshake.</summary>
        public bool HasSuccessor { get; set; }

        public int Connections { get; set; }

        public long UsedAt { get; set; }

        public long? RejectedAt { get; set; }
    }
}
