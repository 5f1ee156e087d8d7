namespace EtcdNet.Configuration.Flags;

/// <summary>The type of a flag's value.</summary>
public enum FlagKind
{
    /// <summary>Any text.</summary>
    Text,

    /// <summary>A Go boolean (1 t T TRUE true True, 0 f …); on the command line the value may be left out.</summary>
    Bool,

    /// <summary>A signed 64-bit number.</summary>
    Int,

    /// <summary>A number that is not negative (64 bits).</summary>
    UInt,

    /// <summary>A number from 0 to 4294967295.</summary>
    UInt32,

    /// <summary>A Go duration (<c>1h30m</c>, <c>100ms</c>). In a file also a number of nanoseconds.</summary>
    Duration,

    /// <summary>Comma-separated URLs to listen on or advertise. An empty value selects the default.</summary>
    Urls,

    /// <summary>One of <see cref="Flag.Choices"/>.</summary>
    Choice,

    /// <summary>Comma-separated strings, or a list in a configuration file.</summary>
    List,
}

/// <summary>What EtcdNet does with a flag.</summary>
public enum FlagStatus
{
    /// <summary>The flag is supported.</summary>
    Built,

    /// <summary>
    /// The flag is validated, but only its default is accepted. <see cref="Flag.Instead"/> names the alternative.
    /// </summary>
    NotBuilt,

    /// <summary>The flag is accepted but has no effect, and logs a warning.</summary>
    Ignored,

    /// <summary>
    /// Current etcd releases have removed the flag, and the help omits it. Its value is passed to
    /// <see cref="Flag.ReplacedBy"/>, or is ignored with a warning.
    /// </summary>
    Removed,
}

/// <summary>The headings of <c>--help</c>.</summary>
public enum FlagGroup
{
    Member,
    Clustering,
    Security,
    Auth,
    Monitoring,
    Logging,
    Tracing,
    Backup,
    Features,
    Unsafe,
    Deprecated,
}

/// <summary>
/// One row of <see cref="FlagTable"/>. The name has no leading dashes, and the default is in the flag's own syntax.
/// </summary>
public sealed record Flag(string Name, FlagKind Kind, string Default, FlagGroup Group, FlagStatus Status, string Help)
{
    /// <summary>Path of the key in a configuration file, or null when a file cannot set it.</summary>
    public string? YamlPath { get; init; } = Name;

    /// <summary>The etcd releases that have the flag.</summary>
    public string Versions { get; init; } = "3.4–3.8";

    /// <summary>Accepted values of a <see cref="FlagKind.Choice"/>.</summary>
    public IReadOnlyList<string> Choices { get; init; } = [];

    /// <summary>The flag that replaces this one.</summary>
    public string? ReplacedBy { get; init; }

    /// <summary>
    /// For a deprecated boolean flag, the value that <see cref="ReplacedBy"/> gets when this flag is true; null if the
    /// flag's own value is passed on.
    /// </summary>
    public string? ReplacementValue { get; init; }

    /// <summary>
    /// Advice on what to use instead of an unsupported flag. It follows a semicolon in the error message.
    /// </summary>
    public string? Instead { get; init; }

    /// <summary>Whether an empty value selects the default, as in etcd.</summary>
    public bool EmptyIsDefault { get => field || Kind == FlagKind.Urls; init; }

    /// <summary>Whether a <see cref="FlagKind.Choice"/> is case-insensitive.</summary>
    public bool IgnoresCase { get; init; }

    /// <summary>Name of the environment variable.</summary>
    public string EnvironmentName { get; } = "ETCD_" + Name.ToUpperInvariant().Replace('-', '_').Replace('.', '_');

    /// <summary>Whether the flag can appear on the command line without a value.</summary>
    public bool IsSwitch => Kind == FlagKind.Bool || (Status == FlagStatus.Ignored && Kind == FlagKind.Text && YamlPath is null);
}
