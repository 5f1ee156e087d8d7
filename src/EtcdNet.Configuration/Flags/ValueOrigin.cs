namespace EtcdNet.Configuration.Flags;

/// <summary>The kind of source that a value comes from.</summary>
public enum ValueSource
{
    /// <summary>The value was not set.</summary>
    Default,

    /// <summary>A flag on the command line.</summary>
    Flag,

    /// <summary>An environment variable.</summary>
    Variable,

    /// <summary>The configuration file.</summary>
    File,
}

/// <summary>Where a value was set.</summary>
/// <param name="Source">The kind of source.</param>
/// <param name="Name">The flag with its dashes, the variable, or the path of the file.</param>
/// <param name="Line">The line in the file; 0 for other sources.</param>
public sealed record ValueOrigin(ValueSource Source, string Name, long Line = 0)
{
    /// <summary>Whether the key in the file is capitalized differently from the documented key.</summary>
    public bool HasUnusualCase { get; init; }

    /// <summary>The origin of a value that was not set.</summary>
    public static ValueOrigin Default { get; } = new(ValueSource.Default, "default");

    /// <inheritdoc/>
    public override string ToString() => Line > 0 ? $"{Name}:{Line}" : Name;
}
