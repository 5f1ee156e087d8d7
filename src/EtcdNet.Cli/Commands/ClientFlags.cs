using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;

namespace EtcdNet.Cli.Commands;

/// <summary>The etcdctl flags with which a command connects to running members.</summary>
internal static class ClientFlags
{
    /// <summary>Returns the flags. The arguments are the help texts that differ between commands.</summary>
    public static Flag[] With(string endpoints, string user, string commandTimeout) =>
    [
        Command.Flag("endpoints", FlagKind.List, "127.0.0.1:2379", endpoints),
        Command.Flag("discovery-srv", FlagKind.Text, "", "Domain whose DNS SRV records list the endpoints."),
        Command.Flag("discovery-srv-name", FlagKind.Text, "", "Suffix of the service name in the SRV records."),
        Command.Flag(
            "insecure-discovery", FlagKind.Bool, "true",
            "Accept any discovered endpoint. If false, require TLS and a certificate for the domain."),
        Command.Flag("user", FlagKind.Text, "", user),
        Command.Flag("password", FlagKind.Text, "", "Password of --user."),
        Command.Flag("cacert", FlagKind.Text, "", "Trusted CA certificates (PEM file) for verifying the server."),
        Command.Flag("cert", FlagKind.Text, "", "Client certificate (PEM file)."),
        Command.Flag("key", FlagKind.Text, "", "Private key of --cert (PEM file)."),
        Command.Flag("insecure-transport", FlagKind.Bool, "true", "Connect without TLS to endpoints given without a scheme."),
        Command.Flag("insecure-skip-tls-verify", FlagKind.Bool, "false", "Skip verification of the server certificate."),
        Command.Flag("dial-timeout", FlagKind.Duration, "2s", "Dial timeout."),
        Command.Flag("command-timeout", FlagKind.Duration, "5s", commandTimeout),
        Command.Flag("keepalive-time", FlagKind.Duration, "2s", "Interval between pings on an idle connection."),
        Command.Flag("keepalive-timeout", FlagKind.Duration, "6s", "How long to wait for a ping response."),
    ];

    /// <summary>
    /// Whether a user is given without a password. A user with an empty password, as in <c>root:</c>, does not count
    /// and means no authentication, because scripts pass that form when their password is empty.
    /// </summary>
    public static bool LacksPassword(ClientOptions options, FlagValues flags) =>
        options.User.Length > 0 && options.Password.Length == 0 && !flags.Text("user").Contains(':', StringComparison.Ordinal);
}
