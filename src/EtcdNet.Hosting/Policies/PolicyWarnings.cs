using System.Text.RegularExpressions;
using EtcdNet.Core.Logging;
using EtcdNet.Core.Policies;
using EtcdNet.Runtime;
using Serilog;

namespace EtcdNet.Hosting.Policies;

/// <summary>Warns of prefixes and client names that are valid, but probably match nothing.</summary>
internal static partial class PolicyWarnings
{
    public static void Log(Policy policy, ILogger log)
    {
        Check("prefix", policy.Quotas.Select(static quota => quota.Prefix));
        Check("client", policy.Clients.Keys);

        void Check(string field, IEnumerable<string> names)
        {
            foreach (string name in names.Where(static name => Unusual().IsMatch(name)))
            {
                log.With((field, TerminalText.Quote(name))).Warning(
                    "a quote, space, * or invisible character in the policy file is matched literally");
            }
        }
    }

    [GeneratedRegex("""["'`„‚*\p{Pi}\p{Pf}\p{Cc}\p{Cf}\p{Z}-[ ]]|^ | \z""")]
    private static partial Regex Unusual();
}
