using EtcdNet.Cli.Terminal;
using EtcdNet.Configuration;
using EtcdNet.Configuration.Flags;
using EtcdNet.Configuration.Options;
using EtcdNet.Operations.Diagnostics;

namespace EtcdNet.Cli.Commands;

/// <summary>The code that <c>etcdnet status</c> and <c>etcdnet doctor</c> share.</summary>
internal static class ProbeCommand
{
    /// <summary>
    /// Reads the options and measures the cluster. Every configuration error exits with code 2, because 1 means a
    /// problem in the cluster.
    /// </summary>
    public static async Task<ClusterReport> MeasureAsync(
        CommandCall call, IReadOnlyList<Flag> flags, Func<ClientOptions, Task<ClusterReport>> measure)
    {
        try
        {
            ClientOptions options = await ClientCommand.ReadOptionsAsync(call, flags).ConfigureAwait(false);
            ClusterReport report = await measure(options).ConfigureAwait(false);
            foreach (string unused in report.UnusedEndpoints)
            {
                call.Terminal.ErrorStream.WriteLine(
                    new Cell("Warning: ", Tone.Warning), $"ignoring an endpoint: {unused}");
            }
            return WithConnection(report, options, call);
        }
        catch (ConfigurationException error)
        {
            throw new ConfigurationException(error.Message, exitCode: 2);
        }
    }

    /// <summary>Adds to a report what suggested commands need to connect.</summary>
    public static ClusterReport WithConnection(ClusterReport report, ClientOptions options, CommandCall call) =>
        report with
        {
            ConnectionFlags = ConnectionFlags(options, call, inVariables: false),
            FlagsInVariables = ConnectionFlags(options, call, inVariables: true),
            HasEndpointsVariable = HasVariable(call, "endpoints"),
        };

    /// <summary>Returns the flags that suggested commands need. They never include the password.</summary>
    private static List<string> ConnectionFlags(ClientOptions options, CommandCall call, bool inVariables)
    {
        List<string> words = [];
        Add("cacert", options.TrustedCaFile);
        Add("cert", options.CertFile);
        Add("key", options.KeyFile);
        if (options.SkipVerify && HasVariable(call, "insecure-skip-tls-verify") == inVariables)
            words.Add("--insecure-skip-tls-verify");
        Add("user", options.User);
        return words;

        // etcdctl rejects a flag whose variable is also set.
        void Add(string flag, string value)
        {
            if (value.Length > 0 && HasVariable(call, flag) == inVariables)
                words.AddRange("--" + flag, value);
        }
    }

    private static bool HasVariable(CommandCall call, string flag) => !string.IsNullOrEmpty(
        call.Terminal.Environment.GetValueOrDefault("ETCDCTL_" + flag.Replace('-', '_').ToUpperInvariant()));
}
