using System.Text;
using EtcdNet.Hosting.Common;
using EtcdNet.Hosting.Logging;
using EtcdNet.Server.Auth;
using EtcdNet.StateMachine.Auth;
using Serilog;

namespace EtcdNet.Hosting.Configuration;

/// <summary>
/// Reads the first user of a new cluster from <c>ETCD_ROOT_USER</c> and <c>ETCD_ROOT_PASSWORD</c>, which many Compose
/// files set for third-party etcd images. They apply even with a configuration file. There are no equivalent flags,
/// because every local user can read a command line.
/// </summary>
internal static class RootReader
{
    public const string UserVariable = "ETCD_ROOT_USER";
    public const string PasswordVariable = "ETCD_ROOT_PASSWORD";

    // The longest password that bcrypt supports.
    private const int PasswordBytesMax = 72;

    /// <summary>Returns the account, or null if there is no password. Empty variables count as unset.</summary>
    /// <exception cref="ConfigurationException">The password is invalid.</exception>
    public static RootAccount? Read(IReadOnlyDictionary<string, string> environment, ILogger log)
    {
        var user = environment.GetValueOrDefault(UserVariable, "");
        if (!environment.TryGetValue(PasswordVariable, out var password) && user.Length > 0)
            log.With(("environment-variable", UserVariable)).Warning("environment variable has no effect without " + PasswordVariable);
        if (string.IsNullOrEmpty(password))
            return null;
        if (Encoding.UTF8.GetByteCount(password) > PasswordBytesMax || password.Contains('\0'))
            throw new ConfigurationException(
                $"invalid value for {PasswordVariable}: a password has at most {PasswordBytesMax} bytes");
        return new RootAccount(user.Length == 0 ? AuthStore.RootName : user, password);
    }
}
