using System.Text.Json.Serialization;
using EtcdNet.StateMachine;

namespace EtcdNet.Peer.Wire;

/// <summary>The summaries of a member's recent states, as it sends them to a peer.</summary>
internal sealed record SummaryList(int Version, ulong Member, SummaryList.Item[] Summaries)
{
    /// <summary>The route on the peer port.</summary>
    public const string Path = "/etcdnet/summaries";

    /// <summary>
    /// Increase this when a figure changes its meaning, for example because records get another checksum. Members with
    /// different versions ignore each other's summaries.
    /// </summary>
    private const int CurrentVersion = 1;

    public static SummaryList Of(ulong member, IEnumerable<StateSummary> summaries) => new(
        CurrentVersion, member, [.. summaries.Select(static s => new Item(
            s.Index, s.Revision, s.CompactRevision, s.Keys, s.Leases, s.AuthRevision, s.IsAuthEnabled, s.Checksum))]);

    /// <summary>
    /// Returns null if the list is too long, has another version, or comes from another member, which would otherwise
    /// count twice toward a majority.
    /// </summary>
    public StateSummary[]? From(ulong member) =>
        Version == CurrentVersion && Member == member && Summaries.Length <= StateMachine.StateMachine.SummariesMax
            ? [.. Summaries.Select(static s => new StateSummary(
                s.Index, s.Revision, s.CompactRevision, s.Keys, s.Leases, s.AuthRevision, s.AuthEnabled, s.Checksum))]
            : null;

    [method: JsonConstructor]
    internal readonly record struct Item(
        ulong Index, long Revision, long CompactRevision, long Keys, long Leases, ulong AuthRevision, bool AuthEnabled,
        ulong? Checksum = null);
}
