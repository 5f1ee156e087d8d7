namespace EtcdNet.Conformance.Configuration;

/// <summary>
/// A configuration to test. In all strings, <c>{client}</c>, <c>{peer}</c>, <c>{metrics}</c> and <c>{other}</c> stand
/// for free ports, <c>{dir}</c> for the server's empty working directory, and <c>{pki}</c> for a directory with ca.pem,
/// server.crt and server.key.
/// </summary>
internal sealed record ConfigurationCase(string Name)
{
    /// <summary>
    /// Whether to wait until the server listens. If false, the server is stopped once its settings are known.
    /// </summary>
    public bool Runs { get; init; } = true;

    /// <summary>The command-line flags, including their dashes.</summary>
    public IReadOnlyList<string> Arguments { get; init; } = [];

    /// <summary>The environment variables.</summary>
    public IReadOnlyDictionary<string, string> Environment { get; init; } = new Dictionary<string, string>();

    /// <summary>
    /// The content of <c>etcd.yml</c> in the working directory. It is read only if a flag or variable names it.
    /// </summary>
    public string? File { get; init; }

    /// <summary>Formats the case as a command line that reproduces it.</summary>
    public override string ToString() =>
        $"{Name}: {string.Concat(Environment.Select(static variable => $"{variable.Key}='{variable.Value}' "))}etcd {string.Join(' ', Arguments.Select(static argument => $"'{argument}'"))}{(File is null ? "" : $"\netcd.yml:\n{File}")}";
}
