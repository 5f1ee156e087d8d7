using System.Diagnostics;

namespace EtcdNet.Testing.Processes;

/// <summary>Servers and clients take their flags from the environment too. Those in the shell of whoever runs the tests may name a real cluster or its data.</summary>
public static class InheritedSettings
{
    private static readonly string[] s_prefixes = ["ETCD_", "ETCDCTL_", "ETCDUTL_", "AWS_"];

    /// <summary>Keeps them from a program that is about to be started; a test adds its own afterwards.</summary>
    public static void RemoveFrom(ProcessStartInfo start)
    {
        foreach (string name in start.Environment.Keys.Where(static name => s_prefixes.Any(prefix => name.StartsWith(prefix, StringComparison.Ordinal))).ToList())
            start.Environment.Remove(name);
    }
}
