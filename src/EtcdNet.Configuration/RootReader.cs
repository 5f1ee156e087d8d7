using System.Text;
using EtcdNet.Configuration.Files;
using EtcdNet.Core.Auth;
using EtcdNet.Core.Logging;
using EtcdNet.Protocol.Wire;
using EtcdNet.StateMachine.Auth;
using Serilog;

namespace EtcdNet.Configuration;

/// <summary>
/// Reads the first user of a cluster from the variables that many Compose files set for third-party etcd images. They
/// apply even with a configuration file. There are no equivalent flags, because every local user can read a command
/// line.
/// </summary>
internal static class RootReader
{
    public const string UserVariable = "ETCD_ROOT_USER";
    public const string PasswordVariable = "ETCD_ROOT_PASSWORD";
    public const string PasswordFileVariable = "ETCD_ROOT_PASSWORD_FILE";
    public const string AllowNoneVariable = "ALLOW_NONE_AUTHENTICATION";

    // The longest password that bcrypt supports.
    private const int PasswordBytesMax = 72;

    /// <summary>Returns the account, or null if there is no password. Empty variables count as unset.</summary>
    /// <exception cref="ConfigurationException">The password is invalid, or is required but missing.</exception>
    public static RootAccount? Read(IReadOnlyDictionary<string, string> environment, ILogger log)
    {
        string user = environment.GetValueOrDefault(UserVariable, "");
        (string source, string? password) = environment.GetValueOrDefault(PasswordFileVariable) is [_, ..] path
            ? (PasswordFileVariable, ReadFile(path))
            : (PasswordVariable, environment.GetValueOrDefault(PasswordVariable));
        bool isRequired = Switch(environment, AllowNoneVariable) == false;
        if (password is null && user.Length > 0)
        {
            log.With(("environment-variable", UserVariable))
                .Warning("environment variable has no effect without " + PasswordVariable);
        }
        if (string.IsNullOrEmpty(password))
        {
            if (isRequired)
            {
                throw new ConfigurationException(
                    $"{AllowNoneVariable} requires authentication, but there is no password; set {PasswordVariable} "
                    + $"or {PasswordFileVariable}, or set {AllowNoneVariable}=yes, which leaves authentication as it "
                    + "is");
            }
            return null;
        }
        return Create(user, password, source, isOptional: Switch(environment, AllowNoneVariable) == true);
    }

    /// <summary>Returns the account for a password that came from the given source. An empty user is root.</summary>
    /// <exception cref="ConfigurationException">The user or the password is invalid.</exception>
    public static RootAccount Create(string user, string password, string source, bool isOptional = false)
    {
        if (Encoding.UTF8.GetByteCount(password) > PasswordBytesMax || password.Contains('\0'))
        {
            throw new ConfigurationException(
                $"invalid value for {source}: a password has at most {PasswordBytesMax} bytes");
        }
        // The runtime replaces invalid UTF-8 in variables, after which other passwords would match.
        if (!RawText.IsExact(user) || !RawText.IsExact(password))
        {
            throw new ConfigurationException(
                $"invalid value for {(RawText.IsExact(user) ? source : UserVariable)}: it must be UTF-8 text");
        }
        return new RootAccount(user.Length == 0 ? AuthStore.RootName : user, password)
        {
            Source = source,
            IsOptional = isOptional,
        };
    }

    /// <summary>Reads a yes/no variable as Bitnami's image does. Returns null if it is unset or empty.</summary>
    public static bool? Switch(IReadOnlyDictionary<string, string> environment, string variable) =>
        environment.GetValueOrDefault(variable, "").Trim().Trim('"', '\'').ToLowerInvariant() is [_, ..] text
            ? text is "yes" or "true" or "1"
            : null;

    private static string ReadFile(string path)
    {
        try
        {
            string password = FileText.ReadSecret(path).TrimEnd('\r', '\n');
            return password.Length > 0 && !password.Contains('\n')
                ? password
                : throw new ConfigurationException($"{path} must contain the password as one line");
        }
        catch (ConfigurationException error)
        {
            throw new ConfigurationException($"invalid value for {PasswordFileVariable}: {error.Message}");
        }
    }
}
