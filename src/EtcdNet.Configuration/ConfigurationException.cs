namespace EtcdNet.Configuration;

/// <summary>The configuration is invalid, and the process exits with <see cref="ExitCode"/>.</summary>
/// <param name="message">The message for the user; the same as etcd's where one exists.</param>
/// <param name="exitCode">2 for command-line syntax errors, 1 otherwise.</param>
public sealed class ConfigurationException(string message, int exitCode = 1) : Exception(message)
{
    /// <summary>Exit code of the process.</summary>
    public int ExitCode { get; } = exitCode;

    /// <summary>
    /// The message of the log line that reports this error. The exception's own message goes into the log field
    /// <see cref="FieldName"/>.
    /// </summary>
    public string LogMessage { get; init; } = "failed to verify flags";

    /// <summary>The name of the structured log field that holds the exception's message.</summary>
    public string FieldName { get; init; } = "error";

    /// <summary>Whether this error is logged at the fatal level instead of as a warning.</summary>
    public bool IsFatal { get; init; }
}
