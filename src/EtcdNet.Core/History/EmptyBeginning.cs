using EtcdNet.Protocol.Etcdnetpb;

namespace EtcdNet.Core.History;

/// <summary>
/// When a history began without any keys. The time is known to the millisecond, or only to the second if release 0.5.0
/// recorded or forwarded it. The default value stands for a history that was restored, or is older than such records.
/// </summary>
/// <param name="Seconds">The time in Unix seconds, or 0.</param>
/// <param name="Milliseconds">The time in Unix milliseconds. It is ignored unless it is in that second.</param>
public readonly record struct EmptyBeginning(long Seconds, long Milliseconds)
{
    /// <summary>A beginning that is later than all others.</summary>
    public static EmptyBeginning Latest => At(DateTimeOffset.MaxValue);

    private bool IsExact => Milliseconds / 1000 == Seconds;

    /// <summary>Returns the beginning at a time.</summary>
    public static EmptyBeginning At(DateTimeOffset time) =>
        new(time.ToUnixTimeSeconds(), time.ToUnixTimeMilliseconds());

    /// <summary>Returns the beginning that a record has.</summary>
    public static EmptyBeginning Of(HistoryRecord record) => new(record.BeganEmptyAt, record.BeganEmptyAtMs);

    /// <summary>Returns whether this beginning is certain to be earlier than another one.</summary>
    public bool IsBefore(EmptyBeginning other) =>
        IsExact && other.IsExact ? Milliseconds < other.Milliseconds : Seconds < other.Seconds;

    /// <summary>Sets the beginning of a record.</summary>
    public void WriteTo(HistoryRecord record)
    {
        record.BeganEmptyAt = Seconds;
        record.BeganEmptyAtMs = Milliseconds;
    }
}
