namespace EtcdNet.Operations.AutoRecovery;

/// <summary>Why a member delays an automatic promotion or disarm.</summary>
/// <param name="Member">The member's ID.</param>
/// <param name="Reason">One of the constants of this type. It is used as a metric label.</param>
/// <param name="Detail">The explanation for the log.</param>
internal sealed record Blocker(ulong Member, string Reason, string Detail)
{
    public const string Alarm = "alarm";
    public const string Behind = "behind";
    public const string Excluded = "excluded";
    public const string Full = "full";
    public const string Unknown = "unknown";
    public const string Unreachable = "unreachable";
    public const string Unstarted = "unstarted";

    /// <summary>Identifies the member and the reason. Unlike the detail, it contains no changing figures.</summary>
    public string Key => $"{Member:x} {Reason}";
}
