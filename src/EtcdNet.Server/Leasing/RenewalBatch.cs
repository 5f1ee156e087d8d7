using EtcdNet.Server.Services;

namespace EtcdNet.Server.Leasing;

/// <summary>Renewals of one stream that had all arrived before the first was begun, so that one confirmation of leadership holds for all of them.</summary>
/// <param name="Guard">Judges the caller, when this member is up to date or, where another one renews, as far as this one is. Null allows it.</param>
/// <param name="Context">The caller.</param>
public sealed record RenewalBatch(ILeaseGuard? Guard, CallContext Context)
{
    internal Confirmation? Confirmed { get; set; }
}

/// <summary>A quorum has confirmed the leadership of a term some time after it was asked to.</summary>
internal readonly record struct Confirmation(ulong Term, long AskedAt);
