namespace EtcdNet.Core.Policies;

/// <summary>The contents of a policy file.</summary>
public sealed record Policy
{
    /// <summary>The value of a limit that is not set.</summary>
    public const long Unlimited = long.MaxValue;

    /// <summary>The name of the entry for verified clients that have no entry of their own.</summary>
    public const string DefaultEntry = "default";

    /// <summary>The name of the entry for clients without a verified name.</summary>
    public const string AnonymousEntry = "anonymous";

    /// <summary>The limits of each verified client that is not in <see cref="Clients"/>.</summary>
    public ClientLimits Default { get; init; } = new();

    /// <summary>The limits that all clients without a verified name share.</summary>
    public ClientLimits Anonymous { get; init; } = new();

    /// <summary>The limits by user or certificate name.</summary>
    public IReadOnlyDictionary<string, ClientLimits> Clients { get; init; } = new Dictionary<string, ClientLimits>();

    /// <summary>The quotas, whose prefixes are distinct.</summary>
    public IReadOnlyList<PrefixQuota> Quotas { get; init; } = [];
}

/// <summary>The limits of one client on one member.</summary>
public sealed record ClientLimits
{
    /// <summary>The sustained request rate.</summary>
    public long RequestsPerSecond { get; init; } = Policy.Unlimited;

    /// <summary>The number of requests that an idle client may send at once.</summary>
    public long Burst { get; init; } = Policy.Unlimited;

    /// <summary>The sustained rate of request and response bytes.</summary>
    public long BytesPerSecond { get; init; } = Policy.Unlimited;

    /// <summary>The number of open watches.</summary>
    public long Watches { get; init; } = Policy.Unlimited;

    /// <summary>The number of live leases.</summary>
    public long Leases { get; init; } = Policy.Unlimited;
}

/// <summary>The most live data that the keys with a prefix may hold.</summary>
/// <param name="Prefix">The prefix; empty for all keys.</param>
/// <param name="Bytes">The limit on live bytes.</param>
/// <param name="Keys">The limit on keys.</param>
public sealed record PrefixQuota(string Prefix, long Bytes = Policy.Unlimited, long Keys = Policy.Unlimited);
