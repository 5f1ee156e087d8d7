namespace EtcdNet.Conformance.Configuration;

/// <summary>The result of starting a server with a configuration.</summary>
/// <param name="Starts">False if the server exited.</param>
/// <param name="Settings">The effective settings, IDs and listeners, from <see cref="SettingsReader"/>.</param>
/// <param name="Log">The server's complete output.</param>
internal sealed record ServerAnswer(bool Starts, IReadOnlyDictionary<string, string> Settings, string Log)
{
    /// <summary>The last error line of the log, for failure messages.</summary>
    public string Reason => Log.Split('\n').LastOrDefault(static line => line.Contains("\"error\"", StringComparison.Ordinal))
        ?? Log.Split('\n').FirstOrDefault(static line => line.Length > 0) ?? "";
}
