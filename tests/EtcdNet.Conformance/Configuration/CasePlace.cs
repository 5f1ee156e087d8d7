using System.Globalization;
using EtcdNet.Testing.Processes;

namespace EtcdNet.Conformance.Configuration;

/// <summary>
/// The ports and the TLS directory of a case. Both servers use the same ports because IDs are derived from them.
/// </summary>
internal sealed class CasePlace(string certificates)
{
    private readonly string[] _ports = [.. FreePorts.Take(4).Select(static port => port.ToString(CultureInfo.InvariantCulture))];

    /// <summary>Replaces the port and directory placeholders in a string.</summary>
    public string Fill(string text, string directory) => text
        .Replace("{client}", _ports[0], StringComparison.Ordinal).Replace("{peer}", _ports[1], StringComparison.Ordinal)
        .Replace("{metrics}", _ports[2], StringComparison.Ordinal).Replace("{other}", _ports[3], StringComparison.Ordinal)
        .Replace("{dir}", directory, StringComparison.Ordinal).Replace("{pki}", certificates, StringComparison.Ordinal);
}
