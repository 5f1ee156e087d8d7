using System.Diagnostics;

namespace EtcdNet.Testing.Processes;

/// <summary>
/// Isolates child processes from the developer's environment variables, which servers and clients read as flags and
/// which could point to a real cluster or its data.
/// </summary>
public static class InheritedSettings
{
    private static readonly string[] s_prefixes = ["ETCD_", "ETCDCTL_", "ETCDUTL_", "AWS_"];

    /// <summary>Removes the inherited settings. Call this before adding the test's own variables.</summary>
    public static void RemoveFrom(ProcessStartInfo start)
    {
        foreach (string name in start.Environment.Keys.Where(static name => s_prefixes.Any(prefix => name.StartsWith(prefix, StringComparison.Ordinal))).ToList())
            start.Environment.Remove(name);
    }
}
