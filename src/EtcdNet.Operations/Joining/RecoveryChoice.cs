using System.Globalization;

namespace EtcdNet.Operations.Joining;

/// <summary>The value of <c>--etcdnet-join-recovery</c>: what a cluster starts with if all members are empty.</summary>
public sealed record RecoveryChoice
{
    /// <summary>The history to restore, or 0.</summary>
    public ulong Restore { get; private init; }

    /// <summary>The revision to restore, or 0 for the latest.</summary>
    public long Revision { get; private init; }

    /// <summary>The history to start without, or 0.</summary>
    public ulong Discard { get; private init; }

    /// <summary>The snapshot file to restore, or null.</summary>
    public string? Snapshot { get; private init; }

    /// <summary>Whether the cluster is to start with data.</summary>
    public bool HasSource => Restore != 0 || Snapshot is not null;

    /// <summary>Parses the items of the flag. Returns null if one is invalid or contradicts another.</summary>
    public static RecoveryChoice? Parse(IEnumerable<string> items)
    {
        RecoveryChoice? choice = new();
        foreach (string item in items)
            choice = item.Split(':', 2) is [var verb, [_, ..] value] ? choice?.With(verb, value) : null;
        return choice is { Restore: not 0 } && choice.Restore == choice.Discard ? null : choice;
    }

    private RecoveryChoice? With(string verb, string value) => (verb.ToLowerInvariant(), value.Split('@')) switch
    {
        ("discard", [var id]) when Discard == 0 && Id(id) != 0 => this with { Discard = Id(id) },
        _ when HasSource => null,
        ("snapshot", _) => this with { Snapshot = value },
        ("restore", [var id]) when Id(id) != 0 => this with { Restore = Id(id) },
        ("restore", [var id, var at]) when Id(id) != 0
            && long.TryParse(at, NumberStyles.None, CultureInfo.InvariantCulture, out long revision) && revision > 0 =>
            this with { Restore = Id(id), Revision = revision },
        _ => null,
    };

    private static ulong Id(string text) =>
        ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong id) ? id : 0;
}
